// What every component needs from the runtime and the OS: files, processes, time, logs, metrics and
// cryptography.
//
// Start with component.ts, the life cycle of every component. linux/ and darwin/ have the system
// calls, and runtime/ the differences between Bun and Deno.
// Import the files directly: re-exports here would load all of them.
export {};
