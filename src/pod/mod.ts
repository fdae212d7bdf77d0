// The kubelet's pod logic without I/O, shared with simulated nodes: statuses, admission,
// environments and restarts.
//
// Start with actions.ts, which decides what to start and stop, and status.ts, which computes the
// pod's status. Import the files directly: re-exports here would load all of them.
export {};
