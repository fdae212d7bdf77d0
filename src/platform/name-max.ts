/** The most bytes that a file name can have. */
export const NAME_MAX = 255;
