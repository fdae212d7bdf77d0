// Opens each of the nine systems from its settings, for its command, for `up` and for kind.
//
// In a system's directory, open.ts constructs it, flags.ts has the flags that also work inside a
// cluster, and command-line.ts reads a whole command line. Kubernetes' own components list the flags
// that they do not implement in upstream.ts. Import the files directly.
export {};
