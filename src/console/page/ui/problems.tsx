/** @jsxImportSource preact */
import type { Problem } from "../model/manifests.ts";

/** What is wrong with the text in an editor. */
export const Problems = ({ of }: { of: readonly Problem[] }) =>
  of.length === 0 ? null : (
    <p role="alert" class="problems" tabIndex={0}>
      {of
        .toSorted((a, b) => a.line - b.line)
        .map(({ line, message }) => `Line ${line}: ${message}`)
        .join("\n")}
    </p>
  );
