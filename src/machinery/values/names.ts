/**
 * Checks for names, with Kubernetes' messages. Every check returns a list of errors, which is empty for a valid value. Sources: RFC 1123,
 * RFC 1035, and the Kubernetes page "Object Names and IDs".
 */

const label = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';
const subdomain = `${label}(\\.${label})*`;
const searchLabel = '_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?';
const label1035 = '[a-z]([-a-z0-9]*[a-z0-9])?';
const qualified = '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]';
const configKey = '[-._a-zA-Z0-9]+';

export const labelLengthMax = 63;
export const subdomainLengthMax = 253;
const portNameLengthMax = 15;

interface Grammar {
  /** The pattern as messages quote it. */
  source: string;
  expression: RegExp;
  complaint: string;
}

function grammar(source: string, words: string, ...examples: string[]): Grammar {
  const shown = examples.map((example) => `'${example}'`).join(',  or ');
  const problem = `${words} (e.g. ${shown}, regex used for validation is '${source}')`;
  return { source, expression: new RegExp(`^${source}$`), complaint: problem };
}

const labelGrammar = grammar(
  label,
  "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character",
  'my-name',
  '123-abc',
);
const subdomainGrammar = grammar(
  subdomain,
  "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character",
  'example.com',
);
const searchPathGrammar: Grammar = {
  ...grammar(
    subdomain,
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or '.', and must start and end with an alphanumeric character",
    'example.com',
  ),
  // As in Kubernetes, the message quotes the pattern without underscores.
  expression: new RegExp(`^${searchLabel}(\\.${searchLabel})*$`),
};
const label1035Grammar = grammar(
  label1035,
  "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character",
  'my-name',
  'abc-123',
);
const qualifiedGrammar = grammar(
  qualified,
  "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character",
  'MyName',
  'my.name',
  '123-abc',
);
const labelValueGrammar = grammar(
  `(${qualified})?`,
  "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character",
  'MyValue',
  'my_value',
  '12345',
);
const configKeyGrammar = grammar(
  configKey,
  "a valid config key must consist of alphanumeric characters, '-', '_' or '.'",
  'key.name',
  'KEY_NAME',
  'key-name',
);

const tooLong = (lengthMax: number) => `must be no more than ${lengthMax} characters`;
const empty = 'must be non-empty';

function check(value: string, { expression, complaint }: Grammar, lengthMax: number): string[] {
  const problems: string[] = [];
  if (value.length > lengthMax) problems.push(tooLong(lengthMax));
  if (!expression.test(value)) problems.push(complaint);
  return problems;
}

/** The rule for namespaces, containers, volumes: lower-case letters, digits and hyphens, at most 63. */
export function isDns1123Label(value: string): string[] {
  const problems: string[] = [];
  if (value.length > labelLengthMax) problems.push(tooLong(labelLengthMax));
  if (labelGrammar.expression.test(value)) return problems;
  // For a valid domain name the only problem is its dots.
  problems.push(subdomainGrammar.expression.test(value) ? 'must not contain dots' : labelGrammar.complaint);
  return problems;
}

/** The rule for most objects: labels joined by dots, at most 253 characters. */
export function isDns1123Subdomain(value: string): string[] {
  return check(value, subdomainGrammar, subdomainLengthMax);
}

/** The rule for search paths of DNS, where the names of services begin with an underscore: `_tcp.example.com`. */
export function isSearchPath(value: string): string[] {
  return check(value, searchPathGrammar, subdomainLengthMax);
}

/** The rule for services: like a label, but starting with a letter. */
export function isDns1035Label(value: string): string[] {
  return check(value, label1035Grammar, labelLengthMax);
}

/** The rule for keys of labels, annotations, finalizers, resources: `[subdomain/]name`. */
export function isQualifiedName(value: string): string[] {
  const parts = value.split('/');
  if (parts.length > 2) {
    return [
      `a qualified name ${qualifiedGrammar.complaint} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')`,
    ];
  }
  const problems: string[] = [];
  const name = parts[parts.length - 1]!;
  if (parts.length === 2) {
    const prefix = parts[0]!;
    const prefixProblems = prefix === '' ? [empty] : isDns1123Subdomain(prefix);
    problems.push(...prefixProblems.map((problem) => `prefix part ${problem}`));
  }
  if (name === '') problems.push(`name part ${empty}`);
  else if (name.length > labelLengthMax) problems.push(`name part ${tooLong(labelLengthMax)}`);
  if (!qualifiedGrammar.expression.test(name)) problems.push(`name part ${qualifiedGrammar.complaint}`);
  return problems;
}

/** The rule for values of labels: empty, or at most 63 characters. */
export function isLabelValue(value: string): string[] {
  return check(value, labelValueGrammar, labelLengthMax);
}

/** The rule for ports, like IANA service names: at most 15 characters with at least one letter. */
export function isPortName(value: string): string[] {
  const problems: string[] = [];
  if (value.length > portNameLengthMax) problems.push(tooLong(portNameLengthMax));
  if (!/^[-a-z0-9]+$/.test(value)) problems.push('must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)');
  if (!/[a-z]/.test(value)) problems.push('must contain at least one letter (a-z)');
  if (value.includes('--')) problems.push('must not contain consecutive hyphens');
  if (value.startsWith('-') || value.endsWith('-')) problems.push('must not begin or end with a hyphen');
  return problems;
}

/** The rule for environment variables: printable ASCII without `=` (the rule since 1.33). */
export function isEnvVarName(value: string): string[] {
  if (value === '') return [`environment variable name ${empty}`];
  if (/^[ -<>-~]+$/.test(value)) return [];
  return ["a valid environment variable name must consist only of printable ASCII characters other than '='"];
}

/** The rule for keys of ConfigMaps and Secrets. They become file names, so `.` and `..` are not allowed. */
export function isConfigMapKey(value: string): string[] {
  const problems = check(value, configKeyGrammar, subdomainLengthMax);
  if (value === '.') problems.push("must not be '.'");
  else if (value === '..') problems.push("must not be '..'");
  else if (value.startsWith('..')) problems.push("must not start with '..'");
  return problems;
}

/** The rule for roles and bindings, whose names may contain other characters (`system:node`) but must fit into a URL path. */
export function isPathSegment(name: string): string[] {
  if (name === '.' || name === '..') return [`may not be '${name}'`];
  return ['/', '%'].filter((character) => name.includes(character)).map((character) => `may not contain '${character}'`);
}
