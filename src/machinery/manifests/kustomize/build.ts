/**
 * Builds kustomizations as `kubectl kustomize` does, for what people usually write in them. Every other field is named, so that nothing is silently
 * different. Pure, but for the files that it is given.
 */
import { isObject, type JsonObject } from '../../../lib/json.ts';
import { readYaml, YamlComplaint, type YamlPlace } from '../../bodies/yaml-text.ts';
import { ManifestMistake } from '../../errors.ts';
import { listed } from '../../words.ts';
import { type Files, pathFrom } from '../files.ts';
import { type Manifest, manifestsIn } from '../reading.ts';
import { contentHash, type Generator, type GeneratorOptions, generated } from './generators.ts';
import { type Item, itemOf } from './item.ts';
import { type ImageChange, withAnnotations, withImages, withLabels, withReplicas } from './labels.ts';
import { inNamespace, withAffixes, withHash, withReferences } from './names.ts';
import { isMeant, isNamed, Misfit, type PatchTarget, patched } from './patching.ts';

export const kustomizationNames = ['kustomization.yaml', 'kustomization.yml', 'Kustomization'];
/** More are a circle. */
const depthMax = 20;

interface Patch {
  patch?: string;
  path?: string;
  target?: PatchTarget;
}

interface Kustomization {
  resources?: string[];
  bases?: string[];
  components?: string[];
  namespace?: string;
  namePrefix?: string;
  nameSuffix?: string;
  commonLabels?: Record<string, string>;
  labels?: { pairs?: Record<string, string>; includeSelectors?: boolean; includeTemplates?: boolean }[];
  commonAnnotations?: Record<string, string>;
  images?: ImageChange[];
  replicas?: { name: string; count: number }[];
  patches?: Patch[];
  patchesStrategicMerge?: string[];
  patchesJson6902?: Patch[];
  configMapGenerator?: Generator[];
  secretGenerator?: Generator[];
  generatorOptions?: GeneratorOptions;
}

/** Known fields, and what they must be. */
const fields: Record<keyof Kustomization, 'list' | 'text' | 'map'> = {
  resources: 'list',
  bases: 'list',
  components: 'list',
  namespace: 'text',
  namePrefix: 'text',
  nameSuffix: 'text',
  commonLabels: 'map',
  labels: 'list',
  commonAnnotations: 'map',
  images: 'list',
  replicas: 'list',
  patches: 'list',
  patchesStrategicMerge: 'list',
  patchesJson6902: 'list',
  configMapGenerator: 'list',
  secretGenerator: 'list',
  generatorOptions: 'map',
};
const about = ['apiVersion', 'kind', 'metadata'];

export const kustomizationIn = (files: Files, folder: string): string | undefined =>
  kustomizationNames.find((name) => files.list(folder)?.includes(name));

/** What the kustomization of a folder makes. Throws ManifestMistake. */
export function kustomized(files: Files, folder: string): Manifest[] {
  const items = new Build(files).build(folder, 0);
  const hashed = items.map((item) => (item.isHashed ? withHash(item, contentHash(item.object)) : item));
  return withReferences(hashed).map(({ object, file, line, lineOf }) => ({ object, file, line, ...(lineOf && { lineOf }) }));
}

interface Context {
  folder: string;
  file: string;
  said: Kustomization;
  place: YamlPlace;
  depth: number;
}

class Build {
  readonly #files: Files;

  constructor(files: Files) {
    this.#files = files;
  }

  /** `before`: what a component adds to. */
  build(folder: string, depth: number, before: readonly Item[] = []): Item[] {
    const context = this.#read(folder, depth);
    const { said } = context;
    let items = [...before];
    for (const [index, path] of [...(said.resources ?? []), ...(said.bases ?? [])].entries()) {
      items.push(...this.#resource(path, context, index));
    }
    for (const path of said.components ?? []) items = this.build(this.#pathOf(path, context, 'components'), depth + 1, items);
    items = this.#generate(items, context);
    return this.#transform(items, context).map((item) => ({ ...item, way: [...item.way, folder] }));
  }

  #read(folder: string, depth: number): Context {
    const name = kustomizationIn(this.#files, folder);
    const where = folder || 'the root directory';
    if (name === undefined) throw new ManifestMistake({ file: where }, 'kustomization.yaml not found');
    const file = folder === '' ? name : `${folder}/${name}`;
    if (depth > depthMax) throw new ManifestMistake({ file }, 'cycle detected: this kustomization includes itself');
    const content = this.#files.read(file);
    if (!content) throw new ManifestMistake({ file }, `this ${this.#files.gap?.(file)?.why ?? 'is not a file'}`);
    let read: ReturnType<typeof readYaml>;
    try {
      read = readYaml(content, { places: true });
    } catch (error) {
      if (!(error instanceof YamlComplaint)) throw error;
      throw new ManifestMistake({ file }, error.message);
    }
    const { value, place, duplicates } = read;
    if (duplicates[0]) throw new ManifestMistake({ file }, duplicates[0]);
    const said = (value ?? {}) as JsonObject;
    const unknown = Object.keys(said).filter((key) => !Object.hasOwn(fields, key) && !about.includes(key));
    if (unknown[0] !== undefined) {
      const why = `${listed(unknown)} ${unknown.length > 1 ? 'are' : 'is'} not supported: render the manifests with kubectl kustomize and use its output`;
      throw new ManifestMistake({ file, line: place!.at(unknown[0]).line }, why);
    }
    if (Object.entries(said).every(([key, member]) => about.includes(key) || member === null)) {
      throw new ManifestMistake({ file }, 'this kustomization is empty');
    }
    for (const [key, member] of Object.entries(said)) {
      const { line } = place!.at(key);
      const type = fields[key as keyof Kustomization];
      if (about.includes(key) || member === null) continue;
      const fits = type === 'list' ? Array.isArray(member) : type === 'map' ? isObject(member) : typeof member === 'string';
      if (!fits) throw new ManifestMistake({ file, line }, `${key} must be a ${type}`);
    }
    return { folder, file, said: said as Kustomization, place: place!, depth };
  }

  #mistake({ file, place }: Context, field: string, why: string, index?: number): ManifestMistake {
    const at = place.at(field);
    return new ManifestMistake({ file, line: (index === undefined ? at : at.at(index)).line }, why);
  }

  #pathOf(path: string, context: Context, field: string, index?: number): string {
    if (/^\w+:\/\/|^git@|^github\.com\/|\?ref=/.test(path)) {
      throw this.#mistake(
        context,
        field,
        `${path} is a remote reference: only files in the same repository are supported`,
        index,
      );
    }
    const found = pathFrom(context.folder, path);
    if (found === undefined) throw this.#mistake(context, field, `${path} is outside the repository`, index);
    return found;
  }

  #file(path: string, context: Context, field: string, index?: number): Uint8Array {
    const found = this.#pathOf(path, context, field, index);
    const content = this.#files.read(found);
    if (!content) throw this.#mistake(context, field, `${path} ${this.#files.gap?.(found)?.why ?? 'does not exist'}`, index);
    return content;
  }

  #resource(path: string, context: Context, index: number): Item[] {
    const field = index < (context.said.resources ?? []).length ? 'resources' : 'bases';
    const at = field === 'resources' ? index : index - (context.said.resources ?? []).length;
    const found = this.#pathOf(path, context, field, at);
    if (this.#files.list(found)) return this.build(found, context.depth + 1);
    return manifestsIn(this.#file(path, context, field, at), found).map(itemOf);
  }

  #generate(before: readonly Item[], context: Context): Item[] {
    const { said, file, place } = context;
    let items = [...before];
    for (const [field, kind] of [['configMapGenerator', 'ConfigMap'] as const, ['secretGenerator', 'Secret'] as const]) {
      for (const [index, generator] of (said[field] ?? []).entries()) {
        const { labels, annotations, ...shared } = said.generatorOptions ?? {};
        const own = generator.options ?? {};
        const options = {
          ...shared,
          ...own,
          ...((labels || own.labels) && { labels: { ...labels, ...own.labels } }),
          ...((annotations || own.annotations) && { annotations: { ...annotations, ...own.annotations } }),
        };
        const object = generated(kind, { ...generator, options }, (path) => this.#file(path, context, field, index));
        const { line } = place.at(field).at(index);
        const made: Item = { ...itemOf({ object, file, line }), isHashed: options.disableNameSuffixHash !== true };
        const { behavior = 'create' } = generator;
        const known = items.find((one) => isNamed(one, object));
        if (behavior === 'create' && !known) items.push(made);
        else if (behavior === 'create') throw this.#mistake(context, field, `${kind} ${generator.name} already exists`, index);
        else if (!known) throw this.#mistake(context, field, `there is no ${kind} ${generator.name} to ${behavior}`, index);
        else items = items.map((one) => (one === known ? joined(known, made, behavior === 'merge') : one));
      }
    }
    return items;
  }

  #transform(before: readonly Item[], context: Context): Item[] {
    const { said } = context;
    let items = [...before];
    for (const [index, patch] of (said.patchesStrategicMerge ?? []).entries()) {
      const isInline = /\n|^\s*\{/.test(patch);
      items = this.#patch(items, isInline ? { patch } : { path: patch }, context, 'patchesStrategicMerge', index);
    }
    for (const [index, patch] of (said.patches ?? []).entries()) items = this.#patch(items, patch, context, 'patches', index);
    const { namespace, namePrefix = '', nameSuffix = '', commonLabels, commonAnnotations } = said;
    if (namespace) items = items.map((item) => inNamespace(item, namespace));
    if (namePrefix || nameSuffix) items = items.map((item) => withAffixes(item, namePrefix, nameSuffix));
    const each = (change: (object: Item['object']) => Item['object']) => {
      items = items.map((item) => ({ ...item, object: change(item.object) }));
    };
    for (const { pairs = {}, includeSelectors = false, includeTemplates = false } of said.labels ?? []) {
      each((object) => withLabels(object, pairs, { selectors: includeSelectors, templates: includeTemplates }));
    }
    if (commonLabels) each((object) => withLabels(object, commonLabels, { selectors: true, templates: true }));
    if (commonAnnotations) each((object) => withAnnotations(object, commonAnnotations));
    for (const [index, patch] of (said.patchesJson6902 ?? []).entries()) {
      items = this.#patch(items, patch, context, 'patchesJson6902', index);
    }
    for (const { name, count } of said.replicas ?? []) {
      items = items.map((item) => (item.names.includes(name) ? { ...item, object: withReplicas(item.object, count) } : item));
    }
    const { images } = said;
    if (images) each((object) => withImages(object, images));
    return items;
  }

  #patch(items: readonly Item[], { patch, path, target }: Patch, context: Context, field: string, index: number): Item[] {
    const refuse = (why: string) => this.#mistake(context, field, why, index);
    if ((patch === undefined) === (path === undefined)) throw refuse('a patch must set exactly one of patch and path');
    const source = path === undefined ? Buffer.from(patch!) : this.#file(path, context, field, index);
    return patchesIn(source, refuse).reduce<Item[]>(
      (before, one) => {
        const isWhole = isObject(one) && isObject(one.metadata) && typeof one.apiVersion === 'string';
        if (!isWhole && !target) throw refuse('this patch needs a target');
        const isOne = (item: Item) => (target ? isMeant(item, target) : isNamed(item, one as never));
        if (!target && !before.some(isOne)) throw refuse(`no object matches this patch${path ? ` (${path})` : ''}`);
        try {
          return before.flatMap((item) => (isOne(item) ? (patched(item, one) ?? []) : item));
        } catch (error) {
          if (error instanceof Misfit) throw refuse(error.message);
          throw error;
        }
      },
      [...items],
    );
  }
}

/** A list of operations, or one or more objects. */
function patchesIn(source: Uint8Array, refuse: (why: string) => Error): (JsonObject | unknown[])[] {
  const text = Buffer.from(source).toString();
  return text.split(/^---(?=\s|$)/m).flatMap((part) => {
    let value: unknown;
    try {
      ({ value } = readYaml(part));
    } catch (error) {
      if (!(error instanceof YamlComplaint)) throw error;
      throw refuse(error.message);
    }
    if (value === null || value === undefined) return [];
    if (Array.isArray(value)) return [value];
    if (isObject(value)) return [value];
    throw refuse('invalid patch');
  });
}

/** What a generator changes of an object that another one has made. */
function joined(known: Item, made: Item, merges: boolean): Item {
  const [before, after] = [known.object, made.object] as (Item['object'] & Record<string, JsonObject | undefined>)[];
  const part = (name: string) => {
    const value = merges ? { ...before![name], ...after![name] } : after![name];
    return value && Object.keys(value).length > 0 ? { [name]: value } : {};
  };
  const { labels, annotations } = after!.metadata;
  const metadata = {
    ...before!.metadata,
    ...(labels && { labels: { ...before!.metadata.labels, ...labels } }),
    ...(annotations && { annotations: { ...before!.metadata.annotations, ...annotations } }),
  };
  const { data: _, binaryData: __, ...rest } = before!;
  return {
    ...known,
    isHashed: made.isHashed === true,
    object: { ...rest, metadata, ...part('data'), ...part('binaryData') } as Item['object'],
  };
}
