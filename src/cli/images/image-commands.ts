/** `kontiki image`: manages this node's images through its agent, or those of a namespace through the API. */

import { type Command, Option } from 'commander';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { isStandardOutput } from '../../lib/files/output.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { agentSocketOf } from '../client/agent-start.ts';
import { withAccess, withNamespace } from '../client/api-access.ts';
import { requestJson, requestStream } from '../client/control-client.ts';
import { download } from '../terminal/download.ts';
import { CliError, commandFailed } from '../terminal/errors.ts';
import { print, say, wantsJson, withConfig, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { formatImages, type ListedImage, nameHelp } from './image-text.ts';
import { engines, openArchive } from './local-archive.ts';
import {
  type ImageOptions,
  importIntoNamespace,
  listNamespace,
  meansNamespace,
  pruneNamespace,
  type Removal,
  removeFromNamespace,
} from './namespace-images.ts';

/** Removing a large image takes a while. */
const removalTimeoutMs = 10 * 60_000;

const scopeHelp = `
With a kubeconfig, this manages the images of a namespace. As root on a node it manages that node's images, unless you pass -n or --kubeconfig.`;

export function addImageCommands(program: Command): void {
  const image = program
    .command('image')
    .topic('Workloads and storage', 3)
    .description('manage the container images of a namespace, or of this node');
  const command = (usage: string, description: string) => withConfig(image.command(usage).description(description));
  const scoped = (usage: string, description: string) =>
    withNamespace(withAccess(image.command(usage).description(description)), 'images').addHelpText('after', scopeHelp);

  withOutput(scoped('list', 'list images and the pods that use them'))
    .option('-A, --all-namespaces', 'list the images of all namespaces')
    .runs('anywhere')
    .examples('kontiki image list')
    .action(list);
  withOutput(
    scoped(
      'import <file>',
      'import an OCI or Docker image archive, an OCI directory, or a local image by its name. - is standard input',
    ),
  )
    .option('--name <name>', nameHelp)
    .addOption(new Option('--from <program>', 'where the local image is; default: the first that has it').choices(engines))
    .runs('anywhere')
    .examples('kontiki image import web:1.0 -n shop', 'kontiki image import web.tar --name web:1.0')
    .action(async (file: string, options: ImageOptions) => {
      if (meansNamespace(options)) return importIntoNamespace(file, options);

      const isJson = wantsJson(options);
      const images = await withProgress(`importing ${file}`, importImage([await agentSocketOf(options)], file, options.name));
      if (isJson) return print(images);
      for (const { id, references, sizeBytes } of images) {
        say(`imported ${references.join(', ') || 'without a name'} (${id}, ${readableBytes(sizeBytes)})`);
      }
    });
  command('export <name> <file>', 'export an image as an OCI archive. - is standard output')
    .runs('node')
    .examples('kontiki image export web:1.0 web.tar')
    .action(exportImage);
  withOutput(scoped('remove <name...>', 'untag an image, and delete it with its last tag. Fails while the image is in use'))
    .option('--force', 'also remove pinned images; in a namespace, images in use')
    .runs('anywhere')
    .examples('kontiki image remove web:1.0')
    .action(remove);
  withOutput(scoped('prune', 'remove unused, untagged images'))
    .option('--all', 'also remove unused tagged images')
    .runs('anywhere')
    .examples('kontiki image prune --all')
    .action(async (options: ImageOptions) => {
      const isJson = wantsJson(options);
      const pruned = meansNamespace(options) ? pruneNamespace(options) : pruneNode(options);
      const removal = await withProgress('removing images', pruned);
      if (isJson) print(removal);
      else report(removal, true);
    });
  for (const verb of ['pin', 'unpin'] as const) {
    const description =
      verb === 'pin'
        ? 'protect an image from garbage collection, even when the disk is full'
        : 'allow garbage collection of an image again';
    command(`${verb} <name>`, description)
      .runs('node')
      .examples(`kontiki image ${verb} web:1.0`)
      .action(async (name: string, options: ImageOptions) => {
        await requestJson(await agentSocketOf(options), `POST /images/${verb}?name=${encodeURIComponent(name)}`);
        say(`${verb}ned ${name}`);
      });
  }
}

async function pruneNode(options: ImageOptions): Promise<Removal> {
  return requestJson(await agentSocketOf(options), `POST /images/prune?all=${options.all === true}`, undefined, removalTimeoutMs);
}

async function removeFromNode(name: string, options: ImageOptions): Promise<Removal> {
  const path = `/images?name=${encodeURIComponent(name)}&force=${options.force === true}`;
  return requestJson(await agentSocketOf(options), `DELETE ${path}`, undefined, removalTimeoutMs);
}

async function list(options: ImageOptions): Promise<void> {
  if (meansNamespace(options)) return listNamespace(options);

  const isJson = wantsJson(options);
  const images = await requestJson<ListedImage[]>(await agentSocketOf(options), 'GET /images');
  if (isJson) print(images);
  else stdout.write(formatImages(images));
}

/** Writes to `target`: see lib/files/output.ts. */
async function exportImage(name: string, target: string, options: ImageOptions): Promise<void> {
  const size = await withProgress(`exporting ${name}`, writeImage(name, target, await agentSocketOf(options)));
  const message = `exported ${name} to ${target} (${readableBytes(size)})\n`;
  (isStandardOutput(target) ? stderr : stdout).write(message);
}

/** Returns the size. */
async function writeImage(name: string, target: string, socket: string): Promise<number> {
  try {
    return await download(target, () => requestStream(socket, `GET /images/export?name=${encodeURIComponent(name)}`));
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw commandFailed(`cannot write ${target}: ${errorMessage(error)}`, error);
  }
}

/** Removes every image that can be removed, then fails with the first error. */
async function remove(names: string[], options: ImageOptions): Promise<void> {
  const isJson = wantsJson(options);
  const removeOne = meansNamespace(options) ? removeFromNamespace : removeFromNode;
  const removals: Removal[] = [];
  const problems: unknown[] = [];
  for (const name of names) {
    try {
      const removal = await withProgress(`removing ${name}`, removeOne(name, options));
      removals.push(removal);
      if (!isJson) report(removal, false);
    } catch (error) {
      problems.push(error);
    }
  }
  if (isJson) print(removals);
  if (problems.length > 0) throw commandFailed(problems.map(errorMessage).join('\n'), problems[0]);
}

function report({ untagged, deleted, freedBytes }: Removal, always: boolean): void {
  for (const name of untagged) say(`untagged ${name}`);
  for (const id of deleted) say(`deleted ${id}`);
  if (always || deleted.length > 0) say(`freed ${readableBytes(freedBytes)}`);
}

/**
 * Sends an archive to all given agents at the same time, because a pipe can be read only once. `-` is standard input; `name` is
 * the name for its images. Returns what the first agent has imported.
 */
export async function importImage(agentSockets: readonly string[], file: string, name?: string): Promise<ListedImage[]> {
  const path = name === undefined ? '/images' : `/images?name=${encodeURIComponent(name)}`;
  const archive = await openArchive(file);
  try {
    // No timeout: the archive may be large, or still be written.
    const calls = agentSockets.map((socket) => requestJson<ListedImage[]>(socket, `POST ${path}`, archive, 0));
    await Promise.allSettled(calls);
    return (await Promise.all(calls))[0] ?? [];
  } catch (error) {
    if (errorCode(error) !== 'CommandFailed') throw error;
    throw commandFailed(`failed to import ${file}: ${errorMessage(error)}`, error);
  } finally {
    // Stops the program that writes into the pipe.
    archive.destroy();
  }
}
