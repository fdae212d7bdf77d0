/** The first bytes of a file of `kubun backup`, by which image builds also recognize one. */
export const backupMagic: Buffer = Buffer.from("kubunbak");
