// Opens each of the nine systems from its settings, for its command, for `up` and for kind.
//
// In a system's directory, open.ts constructs it, flags.ts has the flags that also work inside a
// cluster, upstream.ts those that it does not implement, and command-line.ts reads a whole command
// line. Import the files directly: re-exports here would load all of them.
export {};
