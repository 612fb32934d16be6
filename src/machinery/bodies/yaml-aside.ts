/** Reads and writes YAML without holding the calling thread: all but small texts go to the parser thread. */
import { stringify } from 'yaml';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { inParserThread } from '../../lib/process/parser-thread.ts';
import { readJson } from './exact-json.ts';
import { readPlainJson, readYaml, type YamlOptions, YamlProblem, type YamlText, yamlTextOf } from './yaml-text.ts';

/** The costliest text of this length takes about 50 ms. */
const quickLengthMax = 8 << 10;
const anchor = /(?:^|[\s[{,])&[^\s&]/;

/** Whether `readYaml` is sure to be quick. A short text with anchors may expand. */
export const isQuickYaml = (text: string): boolean => text.length <= quickLengthMax && !anchor.test(text);

/** Locations and `Unquoted` cannot cross threads. */
type PlainOptions = Pick<YamlOptions, 'isRequest' | 'firstLine'>;
type Outcome = { read: YamlText } | { problem: string; line: number | undefined };

/** As `readYaml`. */
export async function readYamlAside(
  source: Uint8Array | string,
  options: PlainOptions = {},
  signal?: AbortSignal,
): Promise<YamlText> {
  const text = yamlTextOf(source);
  if (isQuickYaml(text)) return readYaml(text, options);
  const json = readPlainJson(text);
  if (json) return json;

  const outcome = await inParserThread<Outcome>('readYaml', { text, options }, { bytes: text.length, signal }).catch((error) => {
    throw errorCode(error) === 'ParseTooCostly' ? new YamlProblem(`yaml: ${errorMessage(error)}`) : error;
  });
  if ('read' in outcome) return outcome.read;
  throw Object.assign(new YamlProblem(outcome.problem), { line: outcome.line });
}

export function readYamlOrProblem({ text, options }: { text: string; options: PlainOptions }): Outcome {
  try {
    return { read: readYaml(text, options) };
  } catch (error) {
    if (!(error instanceof YamlProblem)) throw error;
    return { problem: error.message, line: error.line };
  }
}

/** Converts JSON to YAML. */
export async function yamlAside(json: string): Promise<string> {
  return json.length <= quickLengthMax ? yamlOf(json) : inParserThread('writeYaml', json, { bytes: json.length });
}

/** Clients read YAML 1.1, where a plain `yes` is a boolean and a plain date is not a string. So strings are quoted. */
export const yamlOf = (json: string): string => stringify(readJson(json), { aliasDuplicateObjects: false, compat: 'yaml-1.1' });
