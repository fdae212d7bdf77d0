const HEADER_SIZE = 32;
const NCMDS = 16;
const SIZEOFCMDS = 20;
const LC_CODE_SIGNATURE = 0x1d;

/**
 * Makes a 64-bit Mach-O file an unsigned one, in place, by removing the load command of its
 * signature (mach-o/loader.h).
 */
export function removeSignature(file: Buffer): void {
  const end = HEADER_SIZE + file.readUInt32LE(SIZEOFCMDS);
  for (let at = HEADER_SIZE; at < end; at += file.readUInt32LE(at + 4)) {
    if (file.readUInt32LE(at) !== LC_CODE_SIGNATURE) continue;
    const size = file.readUInt32LE(at + 4);
    file.copyWithin(at, at + size, end).fill(0, end - size, end);
    file.writeUInt32LE(file.readUInt32LE(NCMDS) - 1, NCMDS);
    file.writeUInt32LE(end - size - HEADER_SIZE, SIZEOFCMDS);
    return;
  }
}
