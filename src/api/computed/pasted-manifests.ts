/** Turns pasted or edited YAML into objects, which the dashboard then writes through the regular API. */
import { isObject } from '../../lib/collections/json.ts';
import { errorCode } from '../../lib/errors.ts';
import { lookalikeSpaces } from '../../lib/text/lookalike-spaces.ts';
import { nearest } from '../../lib/text/nearest.ts';
import { sizeText } from '../../lib/text/size-text.ts';
import { ManifestError, ManifestLimitError } from '../../machinery/errors.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { ManifestReader } from '../../machinery/manifests/manifest-reader.ts';
import { inOrder } from '../../machinery/manifests/order.ts';
import type { Pacer } from '../../machinery/manifests/pacer.ts';
import type { MergedEdit, PastedObject, PastedObjects } from '../../machinery/manifests/pasted.ts';
import { type Manifest, manifestText } from '../../machinery/manifests/reading.ts';
import { deduced } from '../../machinery/patches/apply/shapes.ts';
import { mergeChanges } from '../../machinery/patches/apply/three-way.ts';
import { checkObject, schema } from '../../machinery/schemas/schemas.ts';
import type { TypeWords } from '../../machinery/schemas/type-errors.ts';
import { badRequest } from '../../machinery/values/status.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { formsOf } from '../writes/field-tracking.ts';

/** More is refused, also if aliases expand to it. */
const bytesMax = 1024 * 1024;
/** More are refused: nobody reviews their differences. */
const objectsMax = 200;
/** No field has a longer name, and comparing one takes long. */
const fieldNameMax = 200;

const tooLarge = () =>
  badRequest(`at most ${objectsMax} objects and ${sizeText(bytesMax, 'amount')} can be pasted: use kubectl apply`);

/** StatusError 400 names the first mistake and its line. */
export async function pastedObjects(text: Uint8Array, table: KindTable, pacer: Pacer): Promise<PastedObjects> {
  if (text.length > bytesMax) throw tooLarge();
  const manifests = await parsed(text, pacer);

  let bytes = 0;
  const items = inOrder(manifests).map((manifest) => {
    const item = pasted(manifest);
    bytes += item.json.length;
    if (bytes > bytesMax) throw tooLarge();

    checkFields(manifest, item, text, table);
    return item;
  });
  return { items };
}

/** `body` is an `Edit`. StatusError 400 names the first mistake and its line. */
export async function mergedEdit(body: unknown, table: KindTable, pacer: Pacer): Promise<MergedEdit> {
  const { text, meanwhile } = isObject(body) ? body : {};
  const manifest = await onlyManifest(text, pacer);
  const edited = pasted(manifest);
  checkFields(manifest, edited, String(text), table);
  if (!isObject(meanwhile)) return { edited, json: edited.json, conflicts: [] };

  const base = (await onlyManifest(meanwhile.base, pacer)).object;
  const live = (await onlyManifest(meanwhile.live, pacer)).object;
  const served = servedKind(edited, table);
  const shape = served ? formsOf(served.kind).of(edited.apiVersion).shape : deduced;
  const { merged, conflicts } = mergeChanges(base, withRevisionOf(base, manifest.object), live, shape);
  return { edited, json: JSON.stringify(merged), conflicts };
}

/** A pasted manifest lacks the revision that a Deployment's controller counts. That is no change, and so no conflict. */
function withRevisionOf(base: KubeObject, edited: KubeObject): KubeObject {
  const key = 'deployment.kubernetes.io/revision';
  const revision = base.metadata.annotations?.[key];
  if (revision === undefined) return edited;
  return { ...edited, metadata: { ...edited.metadata, annotations: { [key]: revision, ...edited.metadata.annotations } } };
}

async function onlyManifest(text: unknown, pacer: Pacer): Promise<Manifest> {
  if (typeof text !== 'string') throw badRequest('the texts of an edit must be strings');
  const [first, second] = await parsed(Buffer.from(text), pacer);
  if (!first) throw badRequest('the text has no object');
  if (second) throw badRequest(`line ${second.line}: the editor takes one object; use Apply YAML for several`);
  return first;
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

function pasted({ object, line, fieldLines }: Manifest): PastedObject {
  const { apiVersion = '', kind = '', metadata } = object;
  const { name, namespace } = metadata;
  if (typeof name !== 'string') throw badRequest(`line ${line}: this ${kind} needs a string in metadata.name to be applied`);
  if (typeof (namespace ?? '') !== 'string') throw badRequest(`line ${line}: metadata.namespace must be a string`);

  return {
    apiVersion,
    kind,
    name,
    ...(namespace && { namespace }),
    json: JSON.stringify(object),
    line,
    fieldLines: fieldLines!(),
  };
}

function servedKind({ apiVersion, kind }: PastedObject, table: KindTable) {
  const [version = '', group = ''] = apiVersion.split('/').reverse();
  return table.inVersion(group, version).find((one) => one.kind.kind === kind);
}

function checkFields(manifest: Manifest, item: PastedObject, text: Uint8Array | string, table: KindTable): void {
  const mistake = fieldMistake(manifest, item, table);
  if (mistake) throw badRequest(`${mistake}${item.json.includes('\u00a0') ? lookalikeSpaces(text) : ''}`);
}

/** They show no value, which may be a secret. */
function plainWords(kind: string): TypeWords {
  const base64 = `must be base64${kind === 'Secret' ? '; put plain text under stringData instead of data' : ''}`;
  return {
    badBase64: () => base64,
    badQuantity: 'must be a quantity, such as 64Mi, 1G or 500m',
    mismatch({ value, goType, form }) {
      if (goType === '[]uint8') return base64;
      if (form === 'slice') return 'must be a list';
      if (form === 'struct' || form === 'map') return 'must be a map';
      if (goType === 'bool') return 'must be true or false';
      if (goType === 'float64') return 'must be a number';
      if (/^int\d+$/.test(goType))
        return typeof value === 'number' ? `must be a ${goType.slice(3)}-bit integer` : 'must be an integer';
      return typeof value === 'object' ? 'must be a string' : 'must be a string; put it in quotes';
    },
  };
}

/** The write would refuse these too, but in Kubernetes' wording, without a line or a fix. */
function fieldMistake({ object, line, lineOf }: Manifest, item: PastedObject, table: KindTable) {
  const { kind, json } = item;
  if (/[{,]"\u00a0[^"]*":/.test(json)) return `line ${line}: this ${kind} is indented wrongly`;

  const served = servedKind(item, table)?.version;
  // The same text may change the schema of a custom resource.
  if (!served || served.decode) return undefined;

  const { unknownFields, errors, errorPath } = checkObject(object, served.schema, plainWords(kind));
  const [path] = unknownFields;
  if (path === undefined) return errors[0] && `line ${lineOf?.(errorPath ?? '')}: ${errorPath}: ${errors[0]}`;

  const names = path.replace(/\[\d+\]/g, '').split('.');
  const parent = names.slice(0, -1).reduce((outer, name) => schema(outer?.fields[name]?.ref ?? ''), schema(served.schema));
  const meant = nearest((names.at(-1) ?? '').slice(0, fieldNameMax), Object.keys(parent?.fields ?? {}));
  const fix = meant ? `did you mean ${meant}?` : 'check its spelling and indentation';
  return `line ${lineOf?.(path)}: ${kind} has no field ${path}; ${fix}`;
}
