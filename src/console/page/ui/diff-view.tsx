/** @jsxImportSource preact */
import { diffLines, hunks } from "../../../platform/diff.ts";

export function DiffView({
  before,
  after,
  label = "Changes",
}: {
  before: string | undefined;
  after: string | undefined;
  label?: string;
}) {
  const lines = hunks(diffLines(before, after));
  const isSame = lines.every((line) => !line || line.mark === " ");
  return (
    <pre class="difference" role="region" aria-label={label} tabIndex={0}>
      {isSame
        ? "No changes."
        : lines.map((line) =>
            line ? (
              <span
                class={line.mark === "+" ? "added" : line.mark === "-" ? "removed" : undefined}
              >{`${line.mark} ${line.text}\n`}</span>
            ) : (
              "⋯\n"
            ),
          )}
    </pre>
  );
}
