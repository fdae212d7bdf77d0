/** The checkpoint of assignments by pod UID, in the kubelet's root directory. */
export const ASSIGNMENTS_FILE = "topology_assignments.json";
