// The memory of the scheduler's kernel, shared by the kernel (AssemblyScript)
// and the code that fills it (TypeScript): plain numbers mean the same in both.
//
// Nodes are rows, in groups of four; rows that no node has have flags 0. Every
// column is 16-byte aligned and holds `capacity` rows:
//
//   ALLOC     f64 × resources   what the node offers (millicores, bytes, counts)
//   USED      f64 × resources   what its pods request
//   NONZERO   f64 × 2           as USED for cpu and memory, where a container
//                               without a request counts as 100m and 200Mi
//   FLAGS     i32               FLAG_*
//   TAINTS    i32               id of the node's set of taints
//   VERDICT   i32               written: the reasons that rule the node out
//   SCORE     i32               written: total score, -1 for a node ruled out

// Header: u32 words, by index.
export const HEADER_ROWS = 0;
export const HEADER_RESOURCES = 1;
/** Bytes from one f64 column to the next. */
export const HEADER_STRIDE = 2;
export const HEADER_ALLOC = 3;
export const HEADER_USED = 4;
export const HEADER_NONZERO = 5;
export const HEADER_FLAGS = 6;
export const HEADER_TAINTS = 7;
export const HEADER_VERDICT = 8;
export const HEADER_SCORE = 9;
export const HEADER_WORDS = 12;

export const FLAG_PRESENT = 1;
export const FLAG_UNSCHEDULABLE = 2;

// Resource columns that every node has; extended resources follow.
export const RESOURCE_CPU = 0;
export const RESOURCE_MEMORY = 1;
export const RESOURCE_STORAGE = 2;
export const RESOURCE_PODS = 3;
/** The maximum number of columns. Each has one verdict bit. */
export const RESOURCES_MAX = 20;

// Bits of VERDICT: 0 to 19 are the resources that do not suffice.
export const VERDICT_UNSCHEDULABLE = 1 << 20;
export const VERDICT_NODE_NAME = 1 << 21;
export const VERDICT_TAINT = 1 << 22;
/** The row holds no node. */
export const VERDICT_ABSENT = 1 << 23;
/** The pod's mask byte, as it is. */
export const VERDICT_MASK_SHIFT = 24;

// A pod: u32 words by index, then f64 values by byte offset.
/** Output: the chosen row, or -1 for none. */
export const POD_ROW = 0;
/** Output: the number of feasible rows. */
export const POD_FEASIBLE = 1;
/** Output: how many feasible rows share the best score. */
export const POD_TIES = 2;
/** Output: the best score. */
export const POD_BEST = 3;
/** Breaks ties: any u32. */
export const POD_RANDOM = 4;
/** The only row allowed, NODE_ANY, or NODE_UNKNOWN. */
export const POD_NODE = 5;
/** 1 when the pod tolerates the unschedulable taint. */
export const POD_TOLERATES_UNSCHEDULABLE = 6;
/**
 * i32 by taint set: TAINT_UNTOLERATED, or how many PreferNoSchedule taints it does not tolerate. 0:
 * no table.
 */
export const POD_TAINTS = 7;
/** u8 by row: reasons found outside of the kernel. 0: no mask. */
export const POD_MASK = 8;
/** i32 by row: sum of the weights of the preferred node affinity terms that match. 0: none. */
export const POD_PREFERRED = 9;
/** i32 by row: score that is added as it is. 0: none. */
export const POD_EXTRA = 10;
/** 1 if the pod requests neither CPU nor memory, in which case balance is not scored. */
export const POD_BEST_EFFORT = 11;
/** Two f64: cpu and memory as in NONZERO. */
export const POD_NONZERO_BYTE = 48;
/** One f64 for each resource; 0 is not checked. */
export const POD_REQUEST_BYTE = 64;
/** The VERDICT bits of the filters that the pod's profile disables. */
export const POD_IGNORED = 56;
// The score plugins' weights, all below 2 ** 10.
export const POD_WEIGHT_FIT = 57;
export const POD_WEIGHT_BALANCE = 58;
export const POD_WEIGHT_TAINTS = 59;
export const POD_WEIGHT_AFFINITY = 60;
/** The offset of the batch's topology, or 0 if it has none. */
export const POD_TOPOLOGY = 61;
/** 1 + the only row to evaluate, for a pod that is pinned to a node. 0 evaluates all rows. */
export const POD_ONLY = 62;
/** 1 when balance is scored by how much the pod changes it, as since Kubernetes 1.36. */
export const POD_BALANCE_CHANGE = 63;
/** 64 + 20 × 8 + 8 × 4 */
export const POD_BYTES = 256;
/** Pods are identical if they are equal from this word to their end. */
export const POD_INPUTS = POD_NODE;

// The topology has a batch's affinity and spread terms: u32 words, then terms of TERM_WORDS each.
// Each term has its own counts by domain, which are updated as pods are placed.
export const TOPOLOGY_TERMS = 0;
/** i32 by row: scores without topology, kept from one pod to the next. */
export const TOPOLOGY_BASE = 1;
/** f64 by row: scratch space for sums. */
export const TOPOLOGY_SUMS = 2;
/** f64 by n: the logarithm of n + 2. */
export const TOPOLOGY_LOGARITHMS = 3;
/** 1 if the pod matches its own required affinity, and so may be the first of its group. */
export const TOPOLOGY_MAY_BE_FIRST = 4;
/** 1 if a row that lacks the domain of any TERM_SOFT_SPREAD gets a spread score of 0. */
export const TOPOLOGY_NEEDS_ALL = 5;
export const TOPOLOGY_WEIGHT_SPREAD = 6;
export const TOPOLOGY_WEIGHT_AFFINITY = 7;
export const TOPOLOGY_WORDS = 8;

export const TERM_KIND = 0;
/** i32 by row: its domain, -1 for none. */
export const TERM_DOMAINS = 1;
/** i32 by domain. */
export const TERM_COUNTS = 2;
/**
 * i32 by row: the domain in which a placed pod is counted, or -1. The offset is 0 if the pods match
 * no domain.
 */
export const TERM_ADDS = 3;
/**
 * TERM_SPREAD: the allowed skew. TERM_PREFERRED: the weight. TERM_SOFT_SPREAD: a constant that is
 * added for each row.
 */
export const TERM_VALUE = 4;
/**
 * TERM_SPREAD: the i32 domains over which the minimum is taken. TERM_SOFT_SPREAD: i32 scratch space
 * by domain.
 */
export const TERM_LIST = 5;
/** The length of TERM_LIST. 0 makes the minimum 0. */
export const TERM_LIST_LENGTH = 6;
/** How many domains have counts. */
export const TERM_SIZE = 7;
export const TERM_WORDS = 8;

// Kinds of terms. The first three rule rows out, the others score them.
export const TERM_SPREAD = 1;
export const TERM_AFFINITY = 2;
export const TERM_ANTI_AFFINITY = 3;
export const TERM_PREFERRED = 4;
export const TERM_SOFT_SPREAD = 5;
/** Like TERM_SOFT_SPREAD, with each row as its own domain. */
export const TERM_SOFT_SPREAD_ROWS = 6;

export const NODE_ANY = -1;
export const NODE_UNKNOWN = -2;
export const TAINT_UNTOLERATED = -1;
