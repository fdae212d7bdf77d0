/** Whether GODEBUG turns a setting on. As in Go, its last value counts. */
export const hasGodebug = (name: string): boolean =>
  process.env.GODEBUG?.split(",").findLast((entry) => entry.startsWith(`${name}=`)) === `${name}=1`;
