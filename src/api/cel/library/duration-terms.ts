// The OpenAPI format "duration", for texts that are not in Go's notation.

const UNIT = /^(?:(?:ns|us|µs|ms|s|m|h|hr|d|w|wk)$|nano|micro|milli|sec|min|hour|day|week)/;
const TERM = /(?<!\d)\d+\s*([A-Za-zµ]+)/g;

/** The numbers that have a known unit. All other text is ignored, so ISO 8601's "PT5M" has "5M". */
export const durationTerms = (text: string): string[] =>
  [...text.matchAll(TERM)]
    .filter(([, unit]) => UNIT.test(unit!.toLowerCase()))
    .map(([term]) => term);
