/** `kontiki image` for the images of a namespace, with a kubeconfig. */
import { existsSync, statSync } from 'node:fs';
import { pathsOf } from '../../config/config.ts';
import { configVariable, loadConfig } from '../../config/linux/load.ts';
import { type ImageVersion, importPaths } from '../../machinery/pods/imported-images.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { type AccessOptions, selectsIdentity, sourceOfUser, withApi } from '../client/api-access.ts';
import { hostState } from '../client/this-host.ts';
import { print, say, wantsJson } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { importAll } from './cluster-import.ts';
import { formatVersions } from './image-text.ts';
import { importedName, requestImages, requireNamespace } from './images-api.ts';
import { type Engine, type ImageSource, isOciLayout } from './local-archive.ts';

export interface ImageOptions extends AccessOptions {
  name?: string;
  from?: Engine;
  output?: string;
  force?: boolean;
  all?: boolean;
  allNamespaces?: boolean;
}

export interface Removal {
  untagged: string[];
  deleted: string[];
  freedBytes: number;
}

/** Root on a node means that node's images, also with KUBECONFIG, unless an option says otherwise. */
export function meansNamespace(options: ImageOptions): boolean {
  if (options.namespace !== undefined || options.allNamespaces || options.from || selectsIdentity(options)) return true;
  if (options.config !== undefined || (process.env[configVariable] && hostState() !== 'empty')) return false;

  const { run, identity } = pathsOf(loadConfig().dataDir);
  if (process.getuid?.() === 0 && [run, identity].some(existsSync)) return false;
  return sourceOfUser(options).kubeconfig.clusters.length > 0;
}

function sourceOf(argument: string, engine: Engine | undefined): ImageSource {
  // A project's directory often has the name of its image.
  const isFile = statSync(argument, { throwIfNoEntry: false })?.isDirectory() === false;
  const isArchive = isFile || isOciLayout(argument) || /^-$|^[./]|\.(tar|tgz|gz|zst)$/.test(argument);
  return isArchive && !engine ? { archive: argument } : { image: argument, engine };
}

export async function importIntoNamespace(argument: string, options: ImageOptions): Promise<void> {
  const isJson = wantsJson(options);
  const progress = (line: string) => say(line, stderr);
  const request = { sources: [sourceOf(argument, options.from)], name: options.name, progress };
  const results = await withApi(options, (api) => importAll(api, { ...request, namespace: api.namespace }));
  if (isJson) return print(results);

  for (const { tagged, reference, sentBytes, nodes } of results) {
    say(`imported ${tagged} (${readableBytes(sentBytes)} sent; stored on ${nodes.join(', ')})`);
    say(`To run this version, use the image ${reference}`);
  }
}

export async function listNamespace(options: ImageOptions): Promise<void> {
  const isJson = wantsJson(options);
  const versions = await withApi(options, (api) =>
    requestImages<ImageVersion[]>({ api, namespace: options.allNamespaces ? undefined : api.namespace }, importPaths.list),
  );
  if (isJson) print(versions);
  else stdout.write(formatVersions(versions));
}

export function removeFromNamespace(name: string, options: ImageOptions): Promise<Removal> {
  return withApi(options, (api) => {
    requireNamespace(name, api.namespace);
    const parameters = { ...importedName(name), force: String(options.force === true) };
    return requestImages({ api, namespace: api.namespace }, importPaths.remove, parameters, {});
  });
}

export function pruneNamespace(options: ImageOptions): Promise<Removal> {
  const parameters = { all: String(options.all === true) };
  return withApi(options, (api) => requestImages({ api, namespace: api.namespace }, importPaths.prune, parameters, {}));
}
