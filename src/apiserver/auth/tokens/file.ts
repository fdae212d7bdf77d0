// Parses --token-auth-file (k8s.io/apiserver/pkg/authentication/token/tokenfile).

export interface StaticToken {
  token: string;
  user: string;
  uid?: string;
  groups?: string[];
}

/** A column of CSV, quoted or plain, and what ends it. */
const COLUMN = /(?:"((?:[^"]|"")*)"|(?!")([^,]*))(,|$)/y;

/** Returns undefined if a quote is not closed. */
function columnsOf(line: string): string[] | undefined {
  const columns: string[] = [];
  COLUMN.lastIndex = 0;
  for (let match = COLUMN.exec(line); match; match = COLUMN.exec(line)) {
    const [, quoted, plain = "", comma] = match;
    columns.push(quoted?.replaceAll('""', '"') ?? plain);
    if (!comma) return columns;
  }
  return undefined;
}

/**
 * Parses lines of `token,user,uid,"group1,group2"`. Further columns, comments and lines without a
 * token are ignored. An error names the invalid line.
 */
export function parseTokenFile(text: string): StaticToken[] {
  return text.split("\n").flatMap((raw, i) => {
    const line = raw.trim();
    if (line === "" || line.startsWith("#")) return [];
    const [token = "", user = "", uid, groups = ""] = columnsOf(line) ?? [];
    if (uid === undefined)
      throw new Error(`token file line ${i + 1}: must be token,user,uid[,"group1,group2"]`);
    if (token.trim() === "") return [];
    return {
      token: token.trim(),
      user: user.trim(),
      uid: uid.trim(),
      groups: groups.split(",").filter(Boolean),
    };
  });
}
