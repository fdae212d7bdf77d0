// Reads CHANGELOG.md.

/** Returns the text below the heading of a version, or undefined if there is none. */
export const notesOf = (changelog: string, version: string): string | undefined =>
  changelog
    .split(/^## /m)
    .find((section) => section.startsWith(`${version}\n`))
    ?.slice(version.length)
    .trim();
