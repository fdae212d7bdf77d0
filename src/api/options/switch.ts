// Parses booleans, such as the value in a NAME=BOOL pair, as Go's strconv.ParseBool does.

const yes = ["1", "t", "T", "TRUE", "true", "True"];
const no = ["0", "f", "F", "FALSE", "false", "False"];

export const isTrue = (value: string): boolean => yes.includes(value);

export function parseNamedBool(name: string, value: string): boolean {
  if (!isTrue(value) && !no.includes(value))
    throw new Error(
      `invalid value of ${name}=${value}, err: strconv.ParseBool: parsing ${JSON.stringify(value)}: invalid syntax`,
    );
  return isTrue(value);
}
