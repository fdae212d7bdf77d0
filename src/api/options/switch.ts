// Parses the value in a NAME=BOOL pair, as Go's strconv.ParseBool does.

const yes = ["1", "t", "T", "TRUE", "true", "True"];
const no = ["0", "f", "F", "FALSE", "false", "False"];

export function parseNamedBool(name: string, value: string): boolean {
  if (!yes.includes(value) && !no.includes(value))
    throw new Error(`invalid value of ${name}=${value}, err: strconv.ParseBool: parsing ${JSON.stringify(value)}: invalid syntax`);
  return yes.includes(value);
}
