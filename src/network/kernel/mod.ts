// Pure functions that compute the iproute2 commands which bring the kernel to a desired state.
// Start with routes.ts.

export * from "./addresses.ts";
export * from "./neighbors.ts";
export * from "./routes.ts";
