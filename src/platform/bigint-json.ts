/** Makes JSON.stringify write BigInts as plain numbers. It needs JSON.rawJSON. */
export function enableBigIntJson(): void {
  Object.defineProperty(BigInt.prototype, "toJSON", {
    configurable: true,
    writable: true,
    value(this: bigint) {
      return (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(this.toString());
    },
  });
}
