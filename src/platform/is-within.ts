/** Whether `path` is `dir` or below it. Both are normalized, and both absolute or both relative. */
export const isWithin = (path: string, dir: string): boolean =>
  path === dir || path.startsWith(dir === "/" ? dir : `${dir}/`);
