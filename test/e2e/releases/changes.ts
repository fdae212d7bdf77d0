// The documented uses of the previous release that no longer work. A release empties this table.

/** Applies an upgrade step of CHANGELOG.md to a page, example or test of the previous release. */
export interface Change {
  file: string;
  /** The step, in a few words. */
  step: string;
  /** Text that the file has. Each occurrence is replaced. */
  before: string;
  after: string;
}

export const changes: readonly Change[] = [
  {
    file: "test/e2e/clients/operators.test.ts",
    step: "image build names its cluster on standard error",
    before: 'expect(built.stderr).toBe("");',
    after: "expect(built.stderr).toMatch(/^Imported into .*\\n$/);",
  },
];
