// Random CEL expressions from a typed grammar. Most compile, and some fail when they are evaluated.
// The functions that new expressions have only from 1.35 on are left to
// src/api/cel/conformance.test.ts.
import type { Random } from "./edits.ts";

/**
 * By type, forms in which `$type` stands for an expression of that type. Those without one are the
 * literals.
 */
const grammar = {
  bool: `true; false; !$bool; ($bool && $bool); ($bool || $bool); ($int < $int); ($int == $int); ($int >= $double); ($uint > $int);
    ($string == $string); ($string < $string); ($bytes != $bytes); ($duration <= $duration); ($timestamp > $timestamp); ($ints == $ints);
    ($map == $map); ($int in $ints); ($string in $strings); ($string in $map); has($map.a); bool($string); (dyn($int) == $double);
    $string.startsWith($string); $string.contains($string); $string.matches($regex); $ints.all(x, x > $int); $ints.exists_one(x, x == $int);
    $strings.exists(i, s, i == $int && s == $string); $map.all(k, v, k != v); $ints.isSorted(); sets.contains($ints, $ints);
    sets.intersects($strings, $strings); sets.equivalent($ints, $ints); $optional.hasValue(); (type($int) == type($string));
    isURL($string); isIP($string); isCIDR($string); isQuantity($string); isSemver($string); isSemver($string, true); ip.isCanonical($address);
    ip($address).isLoopback(); ip($address).isGlobalUnicast(); $cidr.containsIP(ip($address)); $cidr.containsCIDR($cidr);
    $quantity.isInteger(); $quantity.isLessThan($quantity); ($quantity == quantity('2')); $semver.isGreaterThan($semver);
    format.dns1123Label().validate($string).hasValue(); format.qualifiedName().validate($string).hasValue(); format.named($string).hasValue()`,
  int: `0; 1; 2; (-1); 7; 9223372036854775807; ($int + $int); ($int - $int); ($int * $int); ($int / $int); ($int % $int); ($bool ? $int : $int);
    int($double); int($string); int($uint); int($timestamp); size($string); size($bytes); size($strings); size($map); $ints[$int]; $ints.sum();
    $ints.min(); $ints.max(); $ints.indexOf($int); $string.indexOf($string); $string.lastIndexOf($string); $string.indexOf($string, $int);
    $duration.getMinutes(); $duration.getMilliseconds(); $timestamp.getDayOfYear(); $timestamp.getHours('+02:00'); $timestamp.getMonth();
    $quantity.asInteger(); $quantity.compareTo($quantity); $cidr.prefixLength(); ip($address).family(); $semver.minor()`,
  uint: "0u; 3u; 18446744073709551615u; ($uint + $uint); ($uint - $uint); ($uint / $uint); uint($int); uint($double); uint($string)",
  double: `0.0; 1.0; (-2.5); 1e21; 1234567.5; ($double + $double); ($double / $double); double($int); double($string);
    $quantity.asApproximateFloat()`,
  string: `''; 'a'; 'b'; 'a,b'; ' Ab '; 'é'; '1'; '1.5'; 'true'; '1h'; 'v1.2'; '::1'; '/a'; ($string + $string); ($bool ? $string : $string);
    string($int); string($int); string($uint); string($double); string($bool); string($bytes); string($duration); string($timestamp);
    string(ip($address)); string($cidr.masked()); $string.charAt($int); $string.substring($int); $string.substring($int, $int);
    $string.upperAscii(); $string.trim(); $string.replace($string, $string); $string.replace($string, $string, $int); $string.find($regex);
    strings.quote($string); $strings.join('-'); $strings[$int]; $map[$string]; $optional.orValue($string); $optional.value();
    '%s %d'.format([$string, $int]); '%s'.format([$ints]); '%s'.format([$map]); '%.1f'.format([$double]); '%x'.format([$string]);
    $template.format([$int]); $template.format([$string]); $url.getHost(); $url.getHostname(); $url.getEscapedPath()`,
  bytes: "b''; b'ab'; bytes($string); ($bytes + $bytes)",
  duration:
    "duration('90m'); duration('-1.5s'); duration($string); ($duration + $duration); ($timestamp - $timestamp)",
  timestamp:
    "timestamp('2020-02-29T23:00:00Z'); timestamp('2021-01-01T00:00:00.5Z'); timestamp($string); timestamp($int); ($timestamp + $duration)",
  ints: `[1]; [2, 1, 2]; [$int, $int]; ($ints + $ints); $ints.filter(x, x < $int); $strings.map(s, size(s));
    $ints.transformList(i, x, i + x); $ints.sort(); $ints.distinct(); $ints.sortBy(x, -x)`,
  strings: `['a']; ['b', 'a']; [$string, ?$optional]; $string.split($string); $string.split($string, $int); $string.findAll($regex);
    ($strings + $strings)`,
  map: "{'a': 'b'}; {'b': '', 'c': 'c'}; {$string: $string}; {?'a': $optional}; $map.transformMap(k, v, k + v)",
  optional: `optional.of('a'); optional.ofNonZeroValue($string); $map[?$string]; $map.?a; $strings[?$int]; $strings.first();
    $optional.or($optional); $optional.optMap(s, s + s)`,
  quantity:
    "quantity('1Ki'); quantity('500m'); quantity('2'); quantity($string); $quantity.add($quantity); $quantity.sub(1)",
  cidr: "cidr('192.0.2.0/24'); cidr('192.0.2.129/25'); cidr('::/0')",
  semver: "semver('1.2.3'); semver('1.2.3-rc.1'); semver('v1.10', true)",
  url: "url('https://a.example.com:443/a b?c=d'); url('https://[::1]/'); url('/a')",
  address: "'192.0.2.7'; '127.0.0.1'; '2001:DB8::7'; '::1'",
  regex: "'^a'; '[a-z]+'; 'b*'; '(?i)A|,'; '.'; '('",
  template: "'%s'; '%d'; '%b'; '%o'; '%f'; '%s %s'; '%%'; '%z'",
};

export type CelType = keyof typeof grammar;

/** Expressions that read variables, by their type. */
export type Operands = readonly (readonly [CelType, string])[];

const forms = new Map(
  Object.entries(grammar).map(([type, text]) => [type as CelType, text.split(/;\s+/)]),
);
const WRONG_TYPE = 0.01;

export function randomExpression(
  type: CelType,
  operands: Operands,
  random: Random,
  depth = 2,
): string {
  const all = forms.get(
    random.chance(WRONG_TYPE) ? random.pick(["int", "string", "ints"] as const) : type,
  )!;
  const { literals, calls } = Object.groupBy(all, (form) =>
    form.includes("$") ? "calls" : "literals",
  );
  if (calls && depth > 0)
    return random
      .pick(calls)
      .replace(/\$(\w+)/g, (_, inner: CelType) =>
        randomExpression(inner, operands, random, depth - random.pick([1, 1, 2])),
      );
  const fitting = operands.filter(([own]) => own === type);
  return fitting.length > 0 && random.chance(0.7)
    ? random.pick(fitting)[1]
    : random.pick(literals!);
}
