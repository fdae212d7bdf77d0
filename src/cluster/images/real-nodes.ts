/** A label selector that leaves out simulated nodes, which have no images. */
export const REAL_NODES_SELECTOR = "type!=kwok";
