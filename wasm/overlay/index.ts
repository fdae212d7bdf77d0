// The data path of flannel's udp backend: the packet processing between its worker's system calls.
//
// Start with layout.ts, which describes the memory. out.ts is the send path, and in.ts the receive
// path. src/flannel/udp/kernel-twin.ts is the same in TypeScript.

export { sum } from "./checksum";
export { drop } from "./counters";
export { beginIn, takeIn } from "./in";
export { icmpErrorsOut, messagesOut, moreOut, takeOut } from "./out";
export { lookup4, lookup6 } from "./routes";
export { splitMessage } from "./send";
