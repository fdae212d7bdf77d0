// `bun without-nftables.ts PROGRAM [ARGUMENT...]` runs a program as on a kernel without nftables and
// conntrack's netlink: a seccomp filter fails socket(AF_NETLINK, …, NETLINK_NETFILTER). Needs root.
import { dlopen, ptr } from "bun:ffi";

const SYS_SOCKET = process.arch === "arm64" ? 198 : 41;
const AF_NETLINK = 16;
const NETLINK_NETFILTER = 12;
const EPROTONOSUPPORT = 93;
const PR_SET_SECCOMP = 22;
const SECCOMP_MODE_FILTER = 2;
const SECCOMP_RET_ERRNO = 0x0005_0000;
const SECCOMP_RET_ALLOW = 0x7fff_0000;

/** A struct sock_filter, as two words. */
const instruction = (code: number, value: number, skipIfFalse = 0) => [
  code | (skipIfFalse << 24),
  value,
];
/** Loads a word of struct seccomp_data. */
const load = (offset: number) => instruction(0x20, offset);
const skipUnless = (value: number, count: number) => instruction(0x15, value, count);
const answer = (action: number) => instruction(0x06, action);

const filter = Uint32Array.from(
  [
    load(0),
    skipUnless(SYS_SOCKET, 5),
    load(16),
    skipUnless(AF_NETLINK, 3),
    load(32),
    skipUnless(NETLINK_NETFILTER, 1),
    answer(SECCOMP_RET_ERRNO | EPROTONOSUPPORT),
    answer(SECCOMP_RET_ALLOW),
  ].flat(),
);
const program = BigUint64Array.of(BigInt(filter.length / 2), BigInt(ptr(filter)));

const { prctl, execvp } = dlopen("libc.so.6", {
  prctl: { args: ["i32", "u64", "ptr"], returns: "i32" },
  execvp: { args: ["ptr", "ptr"], returns: "i32" },
}).symbols;

const words = process.argv.slice(2).map((word) => Buffer.from(`${word}\0`));
const argv = BigUint64Array.of(...words.map((word) => BigInt(ptr(word))), 0n);
if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program) !== 0)
  throw new Error("the kernel refused the seccomp filter");
execvp(words[0]!, argv);
throw new Error(`cannot run ${process.argv[2]}`);
