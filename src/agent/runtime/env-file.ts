/**
 * A file of variables in a volume, for `fileKeyRef`: lines such as `NAME='value'`, where a value may have several lines, and comments.
 * Anything else is refused, so that every shell reads the same. Pure. Source: Kubernetes documentation, "Env file syntax".
 */
const blank = /[ \t]*(?:#.*)?(?:\r?\n|$)/y;
const assignment = /[ \t]*([^\s=]+)=(?:'([^']*)')?(?:[ \t]*|[ \t]+#.*)(?:\r?\n|$)/y;

export interface EnvFile {
  /** The first value of each name, up to the first mistake. */
  values: Map<string, string>;
  problem?: string;
}

export function parseEnvFile(text: string): EnvFile {
  const values = new Map<string, string>();
  for (let at = 0; at < text.length;) {
    blank.lastIndex = assignment.lastIndex = at;
    const [line, name, value = ''] = blank.exec(text) ?? assignment.exec(text) ?? [];
    if (line === undefined)
      return { values, problem: `line ${text.slice(0, at).split('\n').length} must have the form NAME='value'` };
    if (name !== undefined && !values.has(name)) values.set(name, value);
    at += line.length;
  }
  return { values };
}
