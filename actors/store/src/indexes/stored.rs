//! The catalog in files, in a cluster's map and in the change stream. Its stored form is the commands that rebuild it.

use simurgh_cluster::replication::CommandSplitter;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Categories, Command, CommandFlags, ConnectionCommand};
use simurgh_protocol::resp::encode_command;
use simurgh_search::{Catalog, DICTIONARIES_AUX, INDEXES_AUX, Loaded, SearchError};
use simurgh_storage::rdb::module::ModuleData;

/// No bytes for an empty catalog.
pub fn encode_catalog(catalog: &Catalog) -> Vec<u8> {
    let mut bytes = Vec::new();
    catalog.commands().iter().for_each(|words| encode_command(&mut bytes, words.iter().map(Vec::as_slice)));
    bytes
}

/// A hash of a stored catalog.
pub fn fingerprint_of(bytes: &[u8]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(bytes)
}

/// Adds a stored catalog to `catalog`.
pub fn decode_catalog(mut catalog: Catalog, mut bytes: &[u8]) -> Result<Catalog, SearchError> {
    let (mut splitter, malformed) =
        (CommandSplitter::default(), || SearchError::Refused("they are damaged".to_owned()));
    while !bytes.is_empty() {
        let commands = splitter.split(bytes).ok().flatten().ok_or_else(malformed)?;
        for (args, _) in commands.iter() {
            catalog = args.with_words(|words| catalog.apply(words))?.catalog;
        }
        bytes = &bytes[commands.bytes.len()..];
    }
    Ok(catalog)
}

/// Adds the indexes or dictionaries of Redis's query engine. Returns `None` for another module's data, unless that is empty.
pub fn load_module_data(catalog: &Catalog, data: &ModuleData<'_>) -> Option<Loaded> {
    let (module, unchanged) = (data.module, |warnings| Loaded { catalog: catalog.clone(), warnings });
    let loaded = if data.is_empty() {
        Some(unchanged(Vec::new()))
    } else if data.is_of(INDEXES_AUX) {
        data.read(|input| catalog.load_redis_indexes(input, module.version()))
    } else if data.is_of(DICTIONARIES_AUX) {
        data.read(|input| catalog.load_redis_dictionaries(input))
    } else if [INDEXES_AUX.0, DICTIONARIES_AUX.0].contains(&module.to_string().as_str()) {
        None
    } else {
        return None;
    };
    Some(loaded.unwrap_or_else(|| {
        unchanged(vec![format!(
            "it has index definitions in a form that this server cannot read ({module}, version {}). No key is lost. \
             Send FT.CREATE again",
            module.version()
        )])
    }))
}

/// The catalog behind a logged command. Returns `None` for a command that is not about the catalog.
pub(crate) fn replay(catalog: &Catalog, command: Command, args: &Args<'_>) -> Option<Result<Catalog, SearchError>> {
    if command == Command::Connection(ConnectionCommand::FtSetcatalog) {
        return Some(decode_catalog(Catalog::default(), args.at(1)));
    }
    let spec = command.spec();
    (spec.categories.contains(Categories::SEARCH) && spec.flags.contains(CommandFlags::WRITE)).then(|| {
        // The file may have a name that `rename-command` has given.
        let words: Vec<&[u8]> = [spec.name.as_bytes()].into_iter().chain(args.from(1)).collect();
        catalog.apply(&words).map(|change| change.catalog)
    })
}
