// A cluster's life cycle: what `up`, `down`, `join`, `status` and the other commands do.
//
// Start with plan/plan.ts, whose plan lifecycle/up.ts carries out. start.ts and cluster.ts run the
// stages in steps/, which assemble control-plane/ and node/. model/ has the ClusterSpec and the saved state.
// Import each file by itself: re-exports would make every command load all of them.
export {};
