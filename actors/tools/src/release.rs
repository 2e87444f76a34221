//! This release works beside the release before it, and no older one.

/// The major and the minor number of the release before this one.
const PREVIOUS: [u64; 2] = [0, 5];

/// Refuses a version such as `0.4.0`.
pub fn check_release(version: &str) -> anyhow::Result<()> {
    let numbers = version.split('.').map_while(|number| number.parse::<u64>().ok());
    let [major, minor] = PREVIOUS;
    anyhow::ensure!(
        numbers.ge(PREVIOUS),
        "release {version} is older than {major}.{minor}, and works only beside the release after it. Go one release at a \
         time, or restart that server with the new binary"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_their_numbers() {
        for version in ["0.5.0", "0.5.0+released.e8093c7e", env!("CARGO_PKG_VERSION"), "0.10.1", "1.0.0"] {
            assert!(check_release(version).is_ok(), "{version}");
        }
        for version in ["0.4.0", "0.4.11", "0.2.0"] {
            assert!(check_release(version).is_err(), "{version}");
        }
    }
}
