/**
 * Decodes bodies by content type; without one they are JSON, as kubectl expects. Duplicate keys are visible only here, so they are passed
 * on as strict decoding errors.
 */

import { isObject } from '../../lib/collections/json.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { isDeep, jsonDepthMax, tooDeepText } from '../../machinery/bodies/depth.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import { countValuesInText, duplicateKeys, jsonProblem } from '../../machinery/bodies/json-text.ts';
import { bodyValuesMax, overLimit } from '../../machinery/bodies/value-count.ts';
import { readYamlAside } from '../../machinery/bodies/yaml-aside.ts';
import { YamlProblem, type YamlText } from '../../machinery/bodies/yaml-text.ts';
import type { PatchType } from '../../machinery/client/client.ts';
import { goShape } from '../../machinery/values/go-format.ts';
import { badRequest, invalid, serviceUnavailable } from '../../machinery/values/status.ts';
import { invalidValue } from '../objects/field-errors.ts';
import { decodeProtobuf } from '../protobuf/decoding.ts';
import type { Exchange } from '../requests/exchange.ts';
import type { WriteOptions } from '../requests/types.ts';
import { mediaType, unsupportedMediaType } from './body.ts';

const objectTypes = ['application/json', 'application/yaml', 'application/vnd.kubernetes.protobuf'];
const summaryMax = 30;

type Request = Pick<Exchange, 'header' | 'signal'>;
type Strictness = Pick<WriteOptions, 'fieldValidation' | 'warnings' | 'complaints'>;

/**
 * Decodes an object; `kind` names the expected kind in errors. Adds duplicate keys to `options`, unless they are to be ignored. StatusError
 * 415 for unknown content types, 413 for too many values, 400 for malformed bodies.
 */
export async function decodeObject(body: Buffer, request: Request, kind: string, options?: Strictness): Promise<unknown> {
  const unrecognized = (why: string) =>
    badRequest(`the object provided is unrecognized (must be of type ${kind}): ${why} (${summary(body)})`);
  const type = mediaType(request.header('content-type'));
  let value: unknown;
  switch (type) {
    case '':
    case '*/*':
    case 'application/json': {
      const text = body.toString('utf8');
      const { parsed, complaint } = parseJson(text);
      if (complaint !== undefined) throw unrecognized(`couldn't get version/kind; json parse error: ${complaint}`);
      value = parsed;
      if (nestedDeeply(text, value)) throw unrecognized(`couldn't get version/kind; json parse error: ${tooDeepText}`);
      if (wanted(options)) complain(options, duplicateKeys(text, value).map(duplicateField));
      break;
    }
    case 'application/yaml':
    case 'application/x-yaml':
    case 'text/yaml': {
      const yaml = await decodeYaml(body, request, unrecognized);
      value = yaml.value;
      if (wanted(options) && yaml.duplicates.length > 0) complain(options, [yamlErrors(yaml.duplicates)]);
      break;
    }
    case 'application/vnd.kubernetes.protobuf':
      if (body.length === 0) throw unrecognized('empty data');
      return decodeProtobuf(body);
    default:
      throw unsupportedMediaType(objectTypes);
  }
  const why = shapeProblem(value);
  if (why) throw unrecognized(why);
  return value ?? {};
}

/**
 * Decodes a patch. StatusError 400 when it is malformed. Duplicate keys are an error or a warning, depending on fieldValidation.
 */
export async function decodePatch(body: Buffer, request: Request, type: PatchType, options: Strictness): Promise<unknown> {
  if (type === 'apply') return decodeConfiguration(body, request, options);
  const text = body.toString('utf8');
  const { parsed, complaint } = parseJson(text);
  const prefix = type === 'strategic' ? '' : 'error decoding patch: ';
  if (complaint !== undefined) throw badRequest(`${prefix}${complaint}`);
  const list = type === 'json';
  // Go writes a patch without operations as null.
  if (list && parsed === null) return [];
  if (list ? !Array.isArray(parsed) : !isObject(parsed)) {
    const goType = list ? '[]handlers.jsonPatchOp' : 'map[string]interface {}';
    throw badRequest(`${prefix}json: cannot unmarshal ${typeName(parsed)} into Go value of type ${goType}`);
  }
  if (nestedDeeply(text, parsed)) throw badRequest(`${prefix}${tooDeepText}`);
  if (!wanted(options)) return parsed;
  const duplicates = duplicateKeys(text, parsed).map((path) => `${list ? 'json patch ' : ''}${duplicateField(path)}`);
  if (duplicates.length > 0 && options.fieldValidation === 'Strict') {
    const value = type === 'strategic' ? goShape(parsed) : text;
    throw invalid('', '', '', [invalidValue('patch', value, `strict decoding error: ${duplicates.join(', ')}`)]);
  }
  options.warnings.push(...duplicates);
  return parsed;
}

async function decodeConfiguration(body: Buffer, request: Request, options: Strictness): Promise<unknown> {
  const { value, duplicates } = await decodeYaml(body, request, (why) =>
    badRequest(`error decoding YAML: error converting YAML to JSON: ${why}`),
  );
  if (duplicates.length > 0 && wanted(options)) {
    const text = `error converting YAML to JSON: ${yamlErrors(duplicates)}`;
    if (options.fieldValidation === 'Strict') throw badRequest(`error strict decoding YAML: ${text}`);
    options.warnings.push(text);
  }
  if (!isObject(value)) {
    const why = `json: cannot unmarshal ${typeName(value)} into Go value of type map[string]interface {}`;
    throw badRequest(`error decoding YAML: error unmarshaling JSON: while decoding JSON: ${why}`);
  }
  return value;
}

function wanted(options: Strictness | undefined): options is Strictness {
  return options !== undefined && options.fieldValidation !== 'Ignore';
}

function complain(options: Strictness, problems: string[]): void {
  if (problems.length > 0) options.complaints = [...(options.complaints ?? []), ...problems];
}

const duplicateField = (path: string) => `duplicate field ${JSON.stringify(path)}`;
const yamlErrors = (lines: string[]) => `yaml: unmarshal errors:\n${lines.map((line) => `  ${line}`).join('\n')}`;

function parseJson(text: string): { parsed?: unknown; complaint?: string } {
  if (text.length > bodyValuesMax && countValuesInText(text) > bodyValuesMax) {
    // A text of opening brackets gets Kubernetes' error.
    const complaint = jsonProblem(text.slice(0, bodyValuesMax));
    if (complaint === tooDeepText) return { complaint };
    throw overLimit('the request body', bodyValuesMax, 'values');
  }
  try {
    return { parsed: readJson(text) };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return { complaint: jsonProblem(text) ?? error.message };
  }
}

/** Everything that handles the value later recurses, so the depth is limited. A short text cannot be deep. */
function nestedDeeply(text: string, value: unknown): boolean {
  return text.length > jsonDepthMax && isDeep(value);
}

async function decodeYaml(body: Buffer, { signal }: Request, refusal: (why: string) => Error): Promise<YamlText> {
  try {
    return await readYamlAside(body, { isRequest: true }, signal);
  } catch (error) {
    if (errorCode(error) === 'Busy') throw serviceUnavailable(errorMessage(error));
    throw error instanceof YamlProblem ? refusal(error.message) : error;
  }
}

const typeMeta = 'struct { APIVersion string "json:\\"apiVersion,omitempty\\""; Kind string "json:\\"kind,omitempty\\"" }';

/** What is wrong with apiVersion and kind, if anything. */
function shapeProblem(value: unknown): string | undefined {
  const wrong = (what: unknown, goType: string) =>
    `couldn't get version/kind; json parse error: json: cannot unmarshal ${typeName(what)} into Go ${goType}`;
  if (value === null || value === undefined) return undefined;
  if (!isObject(value)) return wrong(value, `value of type ${typeMeta}`);
  for (const field of ['apiVersion', 'kind']) {
    const member = value[field] ?? '';
    if (typeof member !== 'string') return wrong(member, `struct field .${field} of type string`);
  }
  const apiVersion = String(value.apiVersion ?? '');
  return apiVersion.split('/').length > 2 ? `unexpected GroupVersion string: ${apiVersion}` : undefined;
}

function typeName(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  return typeof value === 'boolean' ? 'bool' : value === null ? 'null' : typeof value;
}

/** The beginning of the body, for error messages: as text if it looks like an object, otherwise in hex. */
function summary(body: Buffer): string {
  if (body.length === 0) return '<empty>';
  const more = body.length > summaryMax ? ' ...' : '';
  const head = body.subarray(0, summaryMax);
  return `${head[0] === 0x7b ? head.toString('utf8') : head.toString('hex')}${more}`;
}
