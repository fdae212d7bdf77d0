// What `up` shows while it starts: a live list on a terminal, plain lines
// elsewhere.

import { singleLine, unescapedOutput } from "../../platform/output.ts";
import { Progress, type StepEvent } from "./progress.ts";

const marks: Record<StepEvent["state"], string> = {
  starting: "…",
  waiting: "…",
  blocked: "✗",
  ready: "✓",
  failed: "✗",
};

interface Row extends StepEvent {
  since: number;
}

export class Checklist extends Progress {
  readonly #out: NodeJS.WriteStream;
  readonly #rows = new Map<string, Row>();
  #drawnLines = 0;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(out: NodeJS.WriteStream = process.stdout) {
    super();
    this.#out = out;
  }

  step(event: StepEvent): void {
    if (event.state === "waiting" && this.#out.isTTY) {
      // Notes are printed above the list, whose lines are cut to the terminal's width.
      if (this.#drawnLines > 0) this.#out.write(unescapedOutput(`\x1b[${this.#drawnLines}A\x1b[J`));
      this.#out.write(`${event.name}: ${event.note}\n`);
      this.#drawnLines = 0;
      return this.#draw();
    }
    const row = { ...event, since: this.#rows.get(event.name)?.since ?? performance.now() };
    this.#rows.set(event.name, row);
    if (!this.#out.isTTY) {
      if (event.state !== "starting") this.#out.write(`${line(row)}\n`);
      return;
    }
    this.#timer ??= setInterval(() => this.#draw(), 100);
    this.#draw();
  }

  /** Stops drawing. Later output appears below the list. */
  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    if (this.#out.isTTY) this.#draw();
  }

  #draw(): void {
    const cursorUp = this.#drawnLines > 0 ? `\x1b[${this.#drawnLines}A` : "";
    const width = this.#out.columns || 80;
    const lines = [...this.#rows.values()].map(
      (r) => `\x1b[2K${singleLine(line(r).split("\n")[0]!).slice(0, width - 1)}\n`,
    );
    this.#drawnLines = lines.length;
    this.#out.write(unescapedOutput(cursorUp + lines.join("")));
  }
}

function line(r: Row): string {
  const took = r.state === "starting" ? performance.now() - r.since : r.took;
  return `${marks[r.state]} ${r.name} ${(took / 1000).toFixed(2)} s${r.note ? `  ${r.note}` : ""}`;
}
