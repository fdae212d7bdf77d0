/**
 * The format of the data that this release writes: cluster.json, the files beside it, and the stored
 * objects. The first migration after a release raises it. Releases up to 0.9.0 wrote the oldest of
 * the formats 1 to 9 that could hold a cluster, so those numbers do not tell its age.
 */
export const FORMAT = 11;

/** The steps that data of `format` has not been through. */
export const stepsAfter = <S extends { readonly format: number }>(
  steps: readonly S[],
  format: number,
): S[] => steps.filter((step) => step.format > format);

/** The message that refuses newer data. */
export const newerFormatMessage = (what: string, format: number): string =>
  `${what} was written by a newer version of kubun (format ${format}, this one reads up to ${FORMAT}): use that version`;

/** What a command says before a conversion, or else before an upgrade of Kubernetes. */
export const wayBackNote = (file: string, converts: boolean): string =>
  converts
    ? `This kubun converts the cluster. It first saves the objects and settings in ${file}, which the previous kubun can restore.`
    : `The upgrade cannot be undone. kubun first saves the objects and settings in ${file}, which restores the cluster with its present version.`;
