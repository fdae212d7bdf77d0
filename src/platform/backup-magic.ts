/** The magic number of `kubun backup` files. Image builds also use it to recognize them. */
export const backupMagic: Buffer = Buffer.from("kubunbak");
