/** "ns/name" or "name": an object's key below its collection. */
export const objectKey = (namespace: string | undefined, name: string): string =>
  namespace ? `${namespace}/${name}` : name;
