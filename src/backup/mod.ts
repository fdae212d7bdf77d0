// Backups, restores and clones. read-state.ts reads a cluster as a stream of parts, write-state.ts
// makes a new cluster of them, and archive.ts is the file format in between. Import the files directly.
export {};
