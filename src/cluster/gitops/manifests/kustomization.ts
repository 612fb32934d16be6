/** Finds the files that kustomize may read for a directory. */
import { decodeText } from '../../../lib/text/text-encoding.ts';
import { ManifestError, ManifestLimitError } from '../../../machinery/errors.ts';
import type { Pacer } from '../../../machinery/manifests/pacer.ts';
import { type Files, filesBelow, pathFrom } from './files.ts';
import { pluginFields, type Reference, referenceParser, resourceFields } from './kustomization-references.ts';

export const kustomizationNames = ['kustomization.yaml', 'kustomization.yml', 'Kustomization'];

export const kustomizationIn = (files: Pick<Files, 'list'>, directory: string): string | undefined =>
  kustomizationNames.filter((name) => files.list(directory)?.has(name)).map((name) => pathFrom(directory, name))[0];

export interface Inputs {
  /** `text` is parsed by kustomize. `data` is copied byte for byte. `chart` belongs to a local Helm chart. */
  files: Map<string, 'text' | 'data' | 'chart'>;
  usesHelm: boolean;
  /** The first resource that kustomize cannot get, and for which its own message would mislead. */
  mistake?: ManifestError;
}

/** A plugin's references count for each kustomization that uses it. With more, the source or directory is not read. */
const referencesMax = 1_000_000;

const isRemote = (path: string) => /^[\w+]+:(?:\/\/|:)|^[\w-]+@[^/]+:|^github\.com[/:]/i.test(path);

interface SearchedFiles extends Pick<Files, 'list' | 'has'> {
  read(path: string): Promise<Uint8Array | undefined> | Uint8Array | undefined;
}

/** A file with references. `bases` are the directories that a relative path in it may start from. */
interface Referrer {
  file: string;
  bases: readonly string[];
}

/** The state of the search from one directory. */
interface Search extends Inputs {
  /** By their JSON. The search also visits those that it adds. */
  referrers: Map<string, Referrer>;
  chartHomes: Set<string>;
}

/** Throws ManifestLimitError. */
export const inputsOf = (files: Files, root: string, pacer: Pacer): Promise<Inputs> =>
  new InputSearch(files, pacer).inputsOf(root);

/** Parses each file once, however many kustomizations use it. */
export class InputSearch {
  readonly #files: SearchedFiles;
  readonly #pacer: Pacer;
  readonly #parsed = new Map<string, { references: Reference[]; usesHelm: boolean }>();
  #references = 0;

  constructor(files: SearchedFiles, pacer: Pacer) {
    this.#files = files;
    this.#pacer = pacer;
  }

  async inputsOf(root: string): Promise<Inputs> {
    const search: Search = { files: new Map(), usesHelm: false, referrers: new Map(), chartHomes: new Set() };
    this.#addDirectory(search, root, []);
    for (const referrer of search.referrers.values()) {
      const { references, usesHelm } = await this.#referencesIn(referrer.file);
      search.usesHelm ||= usesHelm;
      for (const reference of references) {
        await this.#step(referrer.file);
        this.#addReference(search, reference, referrer);
      }
    }

    for (const home of search.chartHomes) {
      for (const path of filesBelow(this.#files, home)) {
        await this.#step(path);
        if (search.files.get(path) !== 'data') search.files.set(path, 'chart');
      }
    }
    return search;
  }

  #step(file: string): Promise<void> {
    if (++this.#references <= referencesMax) return this.#pacer.pause();
    throw new ManifestLimitError({ file }, `the kustomizations have more than ${referencesMax} references in all; split them`);
  }

  async #referencesIn(file: string): Promise<{ references: Reference[]; usesHelm: boolean }> {
    const known = this.#parsed.get(file);
    if (known) return known;

    const { text } = decodeText((await this.#files.read(file)) ?? new Uint8Array());
    const parsed = await this.#pacer.run(referenceParser, { text, file });
    if ('limit' in parsed) throw new ManifestLimitError({ file }, parsed.limit);
    this.#parsed.set(file, parsed);
    return parsed;
  }

  #addReference(search: Search, { field, value }: Reference, referrer: Referrer): void {
    if (resourceFields.includes(field) && isRemote(value)) {
      refuse(search, referrer, `${value} is a remote resource: copy it into the source`);
      return;
    }

    const name = field === 'files' ? value.replace(/^[^=]*=/, '') : value;
    const { bases } = referrer;
    const isPlugin = pluginFields.includes(field);
    const isResource = resourceFields.includes(field);
    const isRequired = isResource && bases.length === 1;
    for (const path of bases.map((base) => pathFrom(base, name))) {
      if (path === undefined) {
        if (isRequired) refuse(search, referrer, `${name} is outside the source`);
      } else if (field === 'chartHome') search.chartHomes.add(path);
      else if (this.#files.list(path)) {
        if (isRequired && !kustomizationIn(this.#files, path))
          refuse(search, referrer, `the directory ${name} has no kustomization.yaml`);
        if (isPlugin || isResource) this.#addDirectory(search, path, isPlugin ? bases : bases.slice(1));
      } else if (this.#files.has(path)) {
        if (field === 'files' || !search.files.has(path)) search.files.set(path, field === 'files' ? 'data' : 'text');
        // The resources of a directory that is named as a plugin are configurations too.
        if (isPlugin || (isResource && !isRequired)) addReferrer(search, { file: path, bases });
      }
    }
  }

  #addDirectory(search: Search, directory: string, outer: readonly string[]): void {
    const file = kustomizationIn(this.#files, directory);
    if (file === undefined) return;

    // Kustomize refuses a directory that has several.
    for (const path of kustomizationNames.map((name) => pathFrom(directory, name)!))
      if (this.#files.has(path) && !search.files.has(path)) search.files.set(path, 'text');
    addReferrer(search, { file, bases: [directory, ...outer.slice(0, 1)] });
  }
}

const addReferrer = ({ referrers }: Search, referrer: Referrer) => referrers.set(JSON.stringify(referrer), referrer);

function refuse(search: Search, { file }: Referrer, why: string): void {
  search.mistake ??= new ManifestError({ file }, why);
}
