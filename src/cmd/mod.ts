// The command line: each command parses its flags, calls cluster/ or a component, and prints the
// result.
//
// Start with main.ts and table.ts, which lists the commands and loads each on demand. model/ has
// the flag parser. Import the files directly: re-exports here would load all of them.
export {};
