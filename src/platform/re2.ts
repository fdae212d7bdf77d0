// Compiles Go's regular expressions with re2js. A module of its own, so that go-regex.ts can load
// the engine on first use.
import { RE2JS } from "re2js";

/** The long names of Unicode's general categories (UAX #44), without case and separators. */
const categories: ReadonlyMap<string, string> = new Map(
  `L:letter LC:casedletter Ll:lowercaseletter Lm:modifierletter Lo:otherletter Lt:titlecaseletter
  Lu:uppercaseletter M:mark M:combiningmark Mc:spacingmark Me:enclosingmark Mn:nonspacingmark
  N:number Nd:decimalnumber Nd:digit Nl:letternumber No:othernumber P:punctuation P:punct
  Pc:connectorpunctuation Pd:dashpunctuation Pe:closepunctuation Pf:finalpunctuation
  Pi:initialpunctuation Po:otherpunctuation Ps:openpunctuation S:symbol Sc:currencysymbol
  Sk:modifiersymbol Sm:mathsymbol So:othersymbol Z:separator Zl:lineseparator
  Zp:paragraphseparator Zs:spaceseparator C:other Cc:control Cc:cntrl Cf:format Cn:unassigned
  Co:privateuse Cs:surrogate SignWriting:signwriting`
    .split(/\s+/)
    .map((pair) => pair.split(":").reverse() as [string, string]),
);

/** The spelling of a category or script that re2js knows: "Old_Italic" for "old italic". */
function className(name: string): string {
  const words = name.toLowerCase().match(/[^ _-]+/g) ?? [];
  const capitalized = words.map((word) => word[0]!.toUpperCase() + word.slice(1));
  return categories.get(words.join("")) ?? capitalized.join("_");
}

const TOKEN =
  /\\Q.*?(?:\\E|$)|\\[pP](?:\{\^?([\w -]*)\}|([a-z]))|\\.|\[:\^?\w+:\]|\[\^?\]?|\]|\(\?P?<(\w+)>/gs;

/** Rewrites what only Go accepts: loosely spelled Unicode classes, and repeated group names. */
function inRE2JSSyntax(pattern: string): string {
  const groups = new Set<string>();
  let isInClass = false;
  return pattern.replace(TOKEN, (token, name?: string, letter?: string, group?: string) => {
    if (name) return `${token.slice(0, -name.length - 1)}${className(name)}}`;
    if (letter) return token.slice(0, 2) + letter.toUpperCase();
    if (group && !isInClass) {
      if (groups.has(group)) return "(";
      groups.add(group);
    }
    if (token.startsWith("\\") || token.startsWith("[:")) return token;
    // A bracket right after the opening one is a literal.
    isInClass = isInClass ? !token.endsWith("]") : token.startsWith("[");
    return token;
  });
}

/** Throws for an invalid pattern. */
export const compileRE2 = (pattern: string, flags = 0): RE2JS =>
  RE2JS.compile(inRE2JSSyntax(pattern), flags);
