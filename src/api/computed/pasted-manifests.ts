/** Splits pasted YAML into objects, which the dashboard then applies through the regular API. */
import { errorCode } from '../../lib/errors.ts';
import { lookalikeSpaces } from '../../lib/text/lookalike-spaces.ts';
import { nearest } from '../../lib/text/nearest.ts';
import { ManifestError, ManifestLimitError } from '../../machinery/errors.ts';
import { ManifestReader } from '../../machinery/manifests/manifest-reader.ts';
import { inOrder } from '../../machinery/manifests/order.ts';
import type { Pacer } from '../../machinery/manifests/pacer.ts';
import type { PastedObject, PastedObjects } from '../../machinery/manifests/pasted.ts';
import { type Manifest, manifestText } from '../../machinery/manifests/reading.ts';
import { checkObject, schema } from '../../machinery/schemas/schemas.ts';
import { badRequest } from '../../machinery/values/status.ts';
import type { KindTable } from '../objects/kind-table.ts';

/** More is refused, also if aliases expand to it. */
const bytesMax = 1024 * 1024;
/** More are refused: nobody reviews their differences. */
const objectsMax = 200;
/** No field has a longer name, and comparing one takes long. */
const fieldNameMax = 200;

const tooLarge = () => badRequest(`at most ${objectsMax} objects and ${bytesMax >> 20} MiB can be pasted: use kubectl apply`);

/** StatusError 400 names the first mistake and its line. */
export async function pastedObjects(text: Uint8Array, table: KindTable, pacer: Pacer): Promise<PastedObjects> {
  if (text.length > bytesMax) throw tooLarge();
  const manifests = await parsed(text, pacer);

  let bytes = 0;
  const items = inOrder(manifests).map((manifest) => {
    const item = pasted(manifest);
    bytes += item.json.length;
    if (bytes > bytesMax) throw tooLarge();

    const mistake = fieldMistake(manifest, item, table);
    if (mistake) throw badRequest(`${mistake}${item.json.includes('\u00a0') ? lookalikeSpaces(text) : ''}`);
    return item;
  });
  return { items };
}

async function parsed(text: Uint8Array, pacer: Pacer): Promise<Manifest[]> {
  try {
    return await new ManifestReader(pacer, objectsMax).manifests(manifestText(text, 'YAML'), 'YAML');
  } catch (error) {
    if (error instanceof ManifestLimitError || errorCode(error) === 'ParseTooCostly') throw tooLarge();
    if (!(error instanceof ManifestError)) throw error;
    const fence = Buffer.from(text)
      .toString()
      .split('\n')
      .findIndex((one) => one.startsWith('```'));
    if (fence >= 0) throw badRequest(`line ${fence + 1}: \`\`\` is Markdown, not YAML; remove these lines`);

    const { line } = error.location;
    throw badRequest(`${line === undefined ? '' : `line ${line}: `}${error.why}${lookalikeSpaces(text)}`);
  }
}

function pasted({ object, line }: Manifest): PastedObject {
  const { apiVersion = '', kind = '', metadata } = object;
  const { name, namespace } = metadata;
  if (typeof name !== 'string') throw badRequest(`line ${line}: this ${kind} needs a string in metadata.name to be applied`);
  if (typeof (namespace ?? '') !== 'string') throw badRequest(`line ${line}: metadata.namespace must be a string`);

  return { apiVersion, kind, name, ...(namespace && { namespace }), json: JSON.stringify(object) };
}

/** Server-side apply would refuse these too, but in Kubernetes' wording, without a line or a fix. */
function fieldMistake({ object, line, lineOf }: Manifest, { apiVersion, kind, json }: PastedObject, table: KindTable) {
  if (/[{,]"\u00a0[^"]*":/.test(json)) return `line ${line}: this ${kind} is indented wrongly`;

  const [version = '', group = ''] = apiVersion.split('/').reverse();
  const served = table.inVersion(group, version).find((one) => one.kind.kind === kind)?.version;
  // The same text may change the schema of a custom resource.
  if (!served || served.decode) return undefined;

  const { unknownFields, errors } = checkObject(object, served.schema);
  const [path] = unknownFields;
  if (path === undefined) return errors[0] && `line ${line}: this ${kind} has a value of the wrong type: ${errors[0]}`;

  const names = path.replace(/\[\d+\]/g, '').split('.');
  const parent = names.slice(0, -1).reduce((of, name) => schema(of?.fields[name]?.ref ?? ''), schema(served.schema));
  const meant = nearest((names.at(-1) ?? '').slice(0, fieldNameMax), Object.keys(parent?.fields ?? {}));
  const fix = meant ? `did you mean ${meant}?` : 'check its spelling and indentation';
  return `line ${lineOf?.(path)}: ${kind} has no field ${path}; ${fix}`;
}
