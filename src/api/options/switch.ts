// Parses booleans, such as the value in a NAME=BOOL pair, as Go's strconv.ParseBool does.

const yes = ["1", "t", "T", "TRUE", "true", "True"];
const no = ["0", "f", "F", "FALSE", "false", "False"];

export const isTrue = (value: string): boolean => yes.includes(value);

/** Undefined if the text is no boolean. */
export function parseBool(value: string): boolean | undefined {
  if (isTrue(value)) return true;
  return no.includes(value) ? false : undefined;
}

export function parseNamedBool(name: string, value: string): boolean {
  if (parseBool(value) === undefined)
    throw new Error(
      `invalid value of ${name}=${value}, err: strconv.ParseBool: parsing ${JSON.stringify(value)}: invalid syntax`,
    );
  return isTrue(value);
}
