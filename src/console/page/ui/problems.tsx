/** @jsxImportSource preact */
import type { Problem } from "../model/manifests.ts";

/**
 * What is wrong with the text in an editor.
 * @param areCautions the text can be stored all the same
 */
export const Problems = ({ of, areCautions }: { of: readonly Problem[]; areCautions: boolean }) =>
  of.length === 0 ? null : (
    <p role={areCautions ? "status" : "alert"} class="problems notice" tabIndex={0}>
      {of
        .toSorted((a, b) => a.line - b.line)
        .map(({ line, message }) => `Line ${line}: ${message}`)
        .join("\n")}
    </p>
  );
