"""What the scripts share that let servers exchange files."""

import pykit

# What has been compared. The first difference ends a script.
agreed = []


class Peer(pykit.Server):
    """A server that writes or loads the files in `directory`."""

    def __init__(self, binary, directory, port, *options):
        super().__init__(binary, *options, folder=directory, port=port)

    def wait(self, *fields):
        """Waits until one reply of INFO shows none of `fields`. A scheduled rewrite may begin between two replies."""

        def shows_none():
            info = self.command("INFO", "persistence")
            return not any(field in info for field in fields)

        pykit.wait_for(shows_none, seconds=600)
