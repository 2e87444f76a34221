//! `COMMAND LIST`: names, all or filtered.

use super::catalog::Catalog;
use super::flags::Categories;
use super::spec::CommandSpec;
use crate::data_types::DataType;
use crate::errors::CommandError;
use crate::glob;
use crate::resp::{Args, Reply};

/// `COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]`.
pub fn list(catalog: Catalog<'_>, args: &Args<'_>, reply: &mut Reply) -> Result<(), CommandError> {
    if args.len() == 2 {
        names(catalog, |_| true, reply);
        return Ok(());
    }
    if args.len() != 5 || !args.is(2, "FILTERBY") {
        return Err(CommandError::Syntax);
    }
    let value = args.at(4);
    if args.is(3, "MODULE") {
        names(catalog, |spec| module_of(spec).is_some_and(|module| module.as_bytes() == value), reply);
    } else if args.is(3, "ACLCAT") {
        let category = Categories::named(value);
        names(catalog, |spec| category.is_some_and(|category| spec.categories.contains(category)), reply);
    } else if args.is(3, "PATTERN") {
        names(catalog, |spec| glob::matches_ignoring_case(value, spec.name.as_bytes()), reply);
    } else {
        return Err(CommandError::Syntax);
    }
    Ok(())
}

/// The module of Redis that has this command.
fn module_of(spec: &CommandSpec) -> Option<&'static str> {
    Some(DataType::of_command(spec)?.module?.name)
}

fn names(catalog: Catalog<'_>, wanted: impl Fn(&CommandSpec) -> bool, reply: &mut Reply) {
    let all = catalog.enabled().flat_map(|spec| std::iter::once(spec).chain(spec.subcommands.iter().copied()));
    let names: Vec<&str> = all.filter(|spec| wanted(spec)).map(|spec| spec.name).collect();
    reply.array(names.len());
    names.iter().for_each(|name| reply.bulk(name.as_bytes()));
}
