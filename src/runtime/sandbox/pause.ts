// The smallest program that can be the first process of a PID namespace: it lets the kernel reap
// orphans and waits forever. Assembled here, so that a pod needs neither an image nor a compiler
// for it.

const EM_X86_64 = 62;
const EM_AARCH64 = 183;
const BASE = 0x400000n;
const FILE_HEADER = 64;
const PROGRAM_HEADER = 56;
const HEADERS = FILE_HEADER + PROGRAM_HEADER;

/** rt_sigaction(SIGCHLD, {SIG_IGN}, NULL, 8), then pause() forever. */
const x64Instructions = [
  "6a00", // push 0: sa_mask
  "6a00", // push 0: sa_restorer
  "6a00", // push 0: sa_flags
  "6a01", // push 1: SIG_IGN
  "6a0d58", // push 13; pop rax: rt_sigaction
  "6a115f", // push 17; pop rdi: SIGCHLD
  "4889e6", // mov rsi, rsp
  "31d2", // xor edx, edx
  "6a08415a", // push 8; pop r10
  "0f05", // syscall
  "6a2258", // wait: push 34; pop rax: pause
  "0f05", // syscall
  "ebf9", // jmp wait
];

/** The arm64 version. It has no pause(2), so it waits in ppoll(NULL, 0, NULL, NULL, 0). */
const arm64Instructions = [
  "d10083ff", // sub sp, sp, #32
  "d2800020", // mov x0, #1: SIG_IGN
  "f90003e0", // str x0, [sp]
  "a900ffff", // stp xzr, xzr, [sp, #8]
  "f9000fff", // str xzr, [sp, #24]
  "d2800220", // mov x0, #17: SIGCHLD
  "910003e1", // mov x1, sp
  "d2800002", // mov x2, #0
  "d2800103", // mov x3, #8
  "d28010c8", // mov x8, #134: rt_sigaction
  "d4000001", // svc #0
  "d2800000", // wait: mov x0, #0
  "d2800001", // mov x1, #0
  "d2800002", // mov x2, #0
  "d2800003", // mov x3, #0
  "d2800004", // mov x4, #0
  "d2800928", // mov x8, #73: ppoll
  "d4000001", // svc #0
  "17fffff9", // b wait
];

/**
 * Returns the pause program as a static ELF executable. `arch` is a `process.arch` value.
 * @throws Error unless it is x64 or arm64
 */
export function pauseProgram(arch: string = process.arch): Buffer {
  if (arch !== "x64" && arch !== "arm64") throw new Error(`no pause program for ${arch}`);
  const code =
    arch === "x64"
      ? Buffer.from(x64Instructions.join(""), "hex")
      : Buffer.from(arm64Instructions.join(""), "hex").swap32();
  const size = BigInt(HEADERS + code.length);
  const file = Buffer.alloc(FILE_HEADER);
  file.set([0x7f, 0x45, 0x4c, 0x46, 2, 1, 1]); // e_ident: 64 bits, little-endian
  file.writeUInt16LE(2, 16); // e_type: ET_EXEC
  file.writeUInt16LE(arch === "x64" ? EM_X86_64 : EM_AARCH64, 18); // e_machine
  file.writeUInt32LE(1, 20); // e_version
  file.writeBigUInt64LE(BASE + BigInt(HEADERS), 24); // e_entry
  file.writeBigUInt64LE(BigInt(FILE_HEADER), 32); // e_phoff
  file.writeUInt16LE(FILE_HEADER, 52); // e_ehsize
  file.writeUInt16LE(PROGRAM_HEADER, 54); // e_phentsize
  file.writeUInt16LE(1, 56); // e_phnum
  const segment = Buffer.alloc(PROGRAM_HEADER);
  segment.writeUInt32LE(1, 0); // p_type: PT_LOAD
  segment.writeUInt32LE(5, 4); // p_flags: readable and executable
  segment.writeBigUInt64LE(BASE, 16); // p_vaddr
  segment.writeBigUInt64LE(BASE, 24); // p_paddr
  segment.writeBigUInt64LE(size, 32); // p_filesz
  segment.writeBigUInt64LE(size, 40); // p_memsz
  segment.writeBigUInt64LE(0x1000n, 48); // p_align
  return Buffer.concat([file, segment, code]);
}
