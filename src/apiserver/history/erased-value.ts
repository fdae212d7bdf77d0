import { Buffer } from "../../platform/buffer.ts";

/**
 * The placeholder for a change's old value when that value has been erased from the history. No
 * real value is one byte long.
 */
export const erasedValue: Buffer = Buffer.of(0);
export const isErased = (value: Uint8Array): boolean => erasedValue.equals(value);
