/** Reads a source: a single file, or a directory with its kustomization or else all manifests below it. */

import { reasonText } from '../../../lib/text/reason-text.ts';
import { decodeText } from '../../../lib/text/text-encoding.ts';
import { ManifestError, ManifestLimitError } from '../../../machinery/errors.ts';
import { ManifestReader } from '../../../machinery/manifests/manifest-reader.ts';
import type { Pacer } from '../../../machinery/manifests/pacer.ts';
import { isChartPart, isManifestFile, type Manifest, manifestText } from '../../../machinery/manifests/reading.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { type Files, filesBelow } from './files.ts';
import { inputsOf, kustomizationIn } from './kustomization.ts';
import { refuseCiphertext, Sops } from './sops/index.ts';

/** A file that may be the result of an accident. `renamed`: it looks like a manifest, but its name is ignored. */
export interface Suspect {
  file: string;
  doubt: 'emptied-file' | 'not-manifest' | 'renamed' | 'truncated';
}

/** The manifests of a source, and everything that may hide further ones. */
export interface Contents {
  manifests: Manifest[];
  /** Entries that may hold manifests and were not read, each with its reason. */
  unread: string[];
  suspects: Suspect[];
  /** The manifests of files with a `NAME.skip` next to them. They are not applied. */
  skipped: Manifest[];
  /** Whether a skipped file cannot be parsed, so that its objects are unknown. */
  hasUnknownSkipped: boolean;
  /** The YAML and JSON files that are not manifests. */
  ignored: string[];
  /** Whether kustomize has built some of the manifests. */
  isBuilt: boolean;
  /** The values that were decrypted. */
  secrets: ReadonlySet<string>;
}

/** The external dependencies of reading a source. */
export interface Tools {
  pacer: Pacer;
  /** Returns the output of `kustomize build`, or why it has failed. */
  kustomize(build: {
    directory: string;
    files: ReadonlyMap<string, Uint8Array>;
    usesHelm: boolean;
  }): Promise<Uint8Array | { failure: string }>;
  ageKeys(): Promise<readonly string[]>;
}

/** An inventory has a limited size. A source with more is refused. */
export const objectsMax = 2_000;
const failureLengthMax = 1_000;

/** A `catch` handler that rethrows all other errors. */
export function ifManifestError(error: unknown): ManifestError {
  if (error instanceof ManifestError) return error;
  throw error;
}

/** Reads the file or directory at `path`. Names below it that begin with a dot are ignored. Throws ManifestError. */
export async function contentsAt(
  files: Files,
  path: string,
  tools: Tools,
  manifests = new ManifestReader(tools.pacer, objectsMax),
): Promise<Contents> {
  const reader = new Reader(files, tools, manifests);
  const { contents } = reader;
  try {
    await (files.list(path) || !files.read(path) ? reader.directory(path) : reader.file(path));
    for (const manifest of contents.manifests) {
      await tools.pacer.pause();
      refuseCiphertext(manifest);
    }
  } catch (error) {
    if (error instanceof ManifestLimitError) throw error;
    const { location, why } = ifManifestError(error);
    throw new ManifestError(location, reasonText(why, failureLengthMax, contents.secrets));
  }
  return contents;
}

class Reader {
  readonly contents: Contents;
  readonly #files: Files;
  readonly #tools: Tools;
  readonly #reader: ManifestReader;
  readonly #sops: Sops;

  constructor(files: Files, tools: Tools, reader: ManifestReader) {
    this.#files = files;
    this.#tools = tools;
    this.#reader = reader;
    this.#sops = new Sops(tools);
    const { secrets } = this.#sops;
    const none = { manifests: [], unread: [], suspects: [], skipped: [], ignored: [] };
    this.contents = { ...none, hasUnknownSkipped: false, isBuilt: false, secrets };
  }

  async directory(directory: string): Promise<void> {
    const [files, { contents }] = [this.#files, this];
    const names = files.list(directory);
    if (!names) throw new ManifestError({ file: directory || 'the root directory' }, 'no such directory');
    const kustomization = kustomizationIn(files, directory);
    if (kustomization !== undefined) return this.#build(directory, kustomization);
    for (const name of [...names].sort()) {
      await this.#tools.pacer.pause();
      const path = directory === '' ? name : `${directory}/${name}`;
      const isHidden = name.startsWith('.');
      const gap = files.gap(path);
      if ((isHidden || !isManifestFile(name)) && looksLikeManifest(files.read(path)))
        contents.suspects.push({ file: path, doubt: 'renamed' });
      if (isHidden || isChartPart(name, names)) {
        for (const file of filesBelow(files, path).filter(isManifestFile)) contents.ignored.push(file);
        if (!isHidden) contents.suspects.push({ file: path, doubt: 'not-manifest' });
      } else if (files.list(path)) await this.directory(path);
      else if (names.has(`${name}.skip`)) {
        if (isManifestFile(name)) await this.#skipped(path);
      } else if (gap) {
        if (gap.mayBeDirectory || isManifestFile(name)) contents.unread.push(`${path} ${gap.why}`);
      } else if (isManifestFile(name)) await this.file(path);
    }
  }

  async file(path: string): Promise<void> {
    const { contents } = this;
    const content = this.#files.read(path)!;
    const text = manifestText(content, path);
    if (await this.#reader.isOtherFile(text, path)) {
      contents.ignored.push(path);
      contents.suspects.push({ file: path, doubt: 'not-manifest' });
      return;
    }
    await this.#checkDamage(text, path);
    const plain = await this.#sops.decrypted(content, path, 'text');
    contents.manifests.push(...(await this.#reader.manifests(plain === content ? text : manifestText(plain, path), path)));
  }

  async #skipped(path: string): Promise<void> {
    const content = this.#files.read(path);
    try {
      if (content) this.contents.skipped.push(...(await this.#reader.skipped(manifestText(content, path), path)));
      else this.contents.hasUnknownSkipped = true;
    } catch (error) {
      ifManifestError(error);
      this.contents.hasUnknownSkipped = true;
    }
  }

  async #checkDamage(text: string, file: string): Promise<void> {
    const { suspects } = this.contents;
    // A kustomization also reads files that are not manifests, such as patches. The test for a name spares most of them a parse.
    if (!/^[ \t]*"?name"?:/m.test(text) && (await this.#reader.isEmpty(text, file)))
      suspects.push({ file, doubt: 'emptied-file' });
    // YAML that is cut off within a line is often still valid. JSON is not.
    else if (!text.endsWith('\n') && !file.endsWith('.json')) suspects.push({ file, doubt: 'truncated' });
  }

  async #build(directory: string, file: string): Promise<void> {
    const { contents } = this;
    const { files: inputs, usesHelm, mistake } = await inputsOf(this.#files, directory, this.#tools.pacer);
    if (mistake) throw mistake;
    const files = new Map<string, Uint8Array>();
    // Not every input is really needed, so these count only if kustomize misses them.
    const withheld: ManifestError[] = [];
    for (const [path, use] of inputs) {
      await this.#tools.pacer.pause();
      try {
        const content = this.#files.read(path);
        if (!content) throw new ManifestError({ file: path }, `this ${this.#files.gap(path)?.why}`);
        const { text, problem } = decodeText(content);
        if (problem !== undefined && use === 'text') throw new ManifestError({ file: path }, problem);
        if (problem === undefined && isManifestFile(path)) await this.#checkDamage(text, path);
        // Kustomize would read only the first document of a file in UTF-16, or with CR alone as its line ending.
        const input = use === 'text' ? Buffer.from(text) : content;
        files.set(path, use === 'chart' ? input : await this.#sops.decrypted(input, path, use));
      } catch (error) {
        // Helm would render a chart without the file.
        if (!(error instanceof ManifestError) || error instanceof ManifestLimitError || use === 'chart' || path === file)
          throw error;
        withheld.push(error);
      }
    }
    const output = await this.#tools.kustomize({ directory, files, usesHelm });
    if ('failure' in output) {
      const { failure } = output;
      throw withheld.find(({ location }) => failure.includes(location.file)) ?? new ManifestError({ file }, failure);
    }
    contents.isBuilt = true;
    // Line numbers in the output mean nothing to the user.
    for (const { object } of await this.#reader.manifests(manifestText(output, file), file))
      contents.manifests.push({ object, file, line: 1 });
  }
}

const fluxSign = /^apiVersion: *["']?\w+\.toolkit\.fluxcd\.io\//m;
const argoSign = /^kind: *["']?(?:Application|ApplicationSet|AppProject)["']? *$/m;
/** Other GitOps tools, each with a kind that it installs and the text that shows a source to be laid out for that tool. */
const otherTools = [
  { name: 'Flux', group: 'source.toolkit.fluxcd.io', kind: 'GitRepository', sign: fluxSign },
  { name: 'Argo CD', group: 'argoproj.io', kind: 'Application', sign: argoSign },
];

/** The message for manifests at `path` that are written for a tool whose kinds the cluster does not serve. */
export async function otherToolProblem(
  files: Files,
  path: string,
  kinds: readonly KindDefinition[],
  pacer: Pacer,
): Promise<string | undefined> {
  const inputs = await inputsOf(files, path, pacer);
  for (const file of new Set([...filesBelow(files, path), ...inputs.files.keys()].filter(isManifestFile))) {
    await pacer.pause();
    const { text } = decodeText(files.read(file) ?? new Uint8Array());
    const tool = otherTools.find(({ sign }) => sign.test(text) && /fluxcd\.io\/|argoproj\.io\//.test(text));
    if (!tool) continue;
    if (kinds.some(({ group, kind }) => group === tool.group && kind === tool.kind)) return undefined;
    return `${file}: these manifests are for ${tool.name}; install ${tool.name}, which runs on Kontiki, and let it sync them`;
  }
  return undefined;
}

const looksLikeManifest = (content: Uint8Array | undefined) =>
  content !== undefined && /^[ \t{]*"?apiVersion"?:/m.test(decodeText(content).text);
