// Colors in logs: the SGR escape sequences of ECMA-48. Other sequences are dropped.

export interface Style {
  color?: string;
  backgroundColor?: string;
  fontWeight?: "bold";
  fontStyle?: "italic";
  textDecoration?: "underline";
}

export interface Span {
  text: string;
  style: Style;
}

/** The 16 named colors, readable on the dark background that logs have in both themes. */
export const palette: readonly string[] = [
  ...["#8b95a5", "#ff8a84", "#6fdc96", "#f0c662", "#80b5ff", "#dd9cf5", "#5fd7e0", "#d5dae3"],
  ...["#9aa4b4", "#ffa8a3", "#98ebb4", "#f8dc94", "#a6ccff", "#eabdfa", "#92e7ed", "#ffffff"],
];

/** xterm's 256 colors: the named ones, a 6×6×6 cube, and 24 grays. */
function indexedColor(n: number): string | undefined {
  if (n < 16) return palette[n];
  const level = (step: number) => (step === 0 ? 0 : 55 + 40 * step);
  const channels =
    n >= 232
      ? [0, 0, 0].fill(8 + 10 * (n - 232))
      : [36, 6, 1].map((size) => level(Math.floor((n - 16) / size) % 6));
  return `rgb(${channels.join(" ")})`;
}

/** Makes an ANSI background color translucent, so that text of any color stays readable on it. */
const tint = (color: string | undefined): string | undefined =>
  color && `color-mix(in srgb, ${color} 30%, transparent)`;

const stylesBySgrCode: Readonly<Record<number, Style>> = {
  1: { fontWeight: "bold" },
  3: { fontStyle: "italic" },
  4: { textDecoration: "underline" },
  22: { fontWeight: undefined },
  23: { fontStyle: undefined },
  24: { textDecoration: undefined },
  39: { color: undefined },
  49: { backgroundColor: undefined },
};

function applySgr(before: Style, parameters: string): Style {
  const codes = parameters.split(";").map(Number);
  const readExtendedColor = () =>
    codes.shift() === 5 ? indexedColor(codes.shift() ?? 0) : `rgb(${codes.splice(0, 3).join(" ")})`;
  let style = { ...before };
  for (let code = codes.shift(); code !== undefined; code = codes.shift()) {
    if (code === 0) style = {};
    else if (code === 38) style.color = readExtendedColor();
    else if (code === 48) style.backgroundColor = tint(readExtendedColor());
    else if (code >= 30 && code <= 37) style.color = palette[code - 30];
    else if (code >= 90 && code <= 97) style.color = palette[code - 82];
    else if (code >= 40 && code <= 47) style.backgroundColor = tint(palette[code - 40]);
    else if (code >= 100 && code <= 107) style.backgroundColor = tint(palette[code - 92]);
    else Object.assign(style, stylesBySgrCode[code]);
  }
  return style;
}

/**
 * A control sequence, an operating system command, any other escape sequence, or a control
 * character but tab.
 */
const SEQUENCE =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what it looks for.
  /\x1b\[([0-?]*)[ -/]*([@-~])|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)?|\x1b[ -/]*[0-~]|[\x00-\x08\x0b-\x1f]/g;

/**
 * Returns a function that splits one line after another into spans. A style lasts across lines, as
 * on a terminal.
 */
export function ansiParser(): (line: string) => Span[] {
  let style: Style = {};
  return (line) => {
    const spans: Span[] = [];
    let from = 0;
    for (const { 0: all, 1: parameters = "", 2: final, index } of line.matchAll(SEQUENCE)) {
      if (index > from) spans.push({ text: line.slice(from, index), style });
      if (final === "m") style = applySgr(style, parameters);
      from = index + all.length;
    }
    if (from < line.length) spans.push({ text: line.slice(from), style });
    return spans;
  };
}
