// The request ID in front of each command. A member uses the ID to match applied entries to its own
// pending proposals.
//
//   0xe0 | origin u64 | number u48 | command
//
// Entries in version 1 of the log have no envelope.

/** No encoded command starts with this byte. */
const TAG = 0xe0;
/** The size of the envelope in bytes. */
export const ENVELOPE_SIZE = 15;

/**
 * Writes the envelope into the reserved prefix. It avoids a DataView, which would allocate an
 * ArrayBuffer for every entry.
 */
export function writeEnvelope(data: Uint8Array, origin: Uint8Array, number: number): void {
  data[0] = TAG;
  for (let i = 0; i < 8; i++) data[1 + i] = origin[i]!;
  const low = number % 0x1_0000_0000;
  const high = Math.floor(number / 0x1_0000_0000);
  data[9] = low;
  data[10] = low >>> 8;
  data[11] = low >>> 16;
  data[12] = low >>> 24;
  data[13] = high;
  data[14] = high >>> 8;
}

/**
 * Returns the proposal's number, or 0 if the entry was proposed by another process or has no
 * envelope.
 */
export function proposalNumberOf(data: Uint8Array, origin: Uint8Array): number {
  if (data[0] !== TAG) return 0;
  for (let i = 0; i < 8; i++) if (data[1 + i] !== origin[i]) return 0;
  const low = (data[9]! | (data[10]! << 8) | (data[11]! << 16) | (data[12]! << 24)) >>> 0;
  return (data[13]! | (data[14]! << 8)) * 0x1_0000_0000 + low;
}

/** Where the command begins. */
export const commandOffset = (data: Uint8Array): number => (data[0] === TAG ? ENVELOPE_SIZE : 0);
