// Which JavaScript runtime this is. Every command loads this file, so it imports nothing.
export const isBun = "Bun" in globalThis;
export const isDeno = "Deno" in globalThis;
