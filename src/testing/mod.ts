// Helpers that the tests of several packages share.
//
// Start with needs.ts (what a test requires), until.ts (waiting) and seed.ts (randomness).
// Import the files directly: re-exports here would load all of them.
export {};
