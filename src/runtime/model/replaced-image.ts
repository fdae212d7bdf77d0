// How the CRI, which has no field for it, carries an image's former tag.

const NAME = "kubun.dev/replaced-name";
const TIME = "kubun.dev/replaced-time";

export interface Replacement {
  /** The tag that the image had. */
  name: string;
  /** When it lost that tag, in RFC 3339 format. */
  time: string;
}

export const replacementAnnotations = (replaced?: Replacement): Record<string, string> =>
  replaced ? { [NAME]: replaced.name, [TIME]: replaced.time } : {};

export function replacementOf(annotations: Record<string, string> = {}): Replacement | undefined {
  const { [NAME]: name, [TIME]: time } = annotations;
  return name && time ? { name, time } : undefined;
}
