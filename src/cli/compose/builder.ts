/** Runs the user's own Docker, Podman or Buildah. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, statSync } from 'node:fs';
import { mkdtemp, rm, rmdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { promisify } from 'node:util';
import type { Build } from '../../compose/sections/build.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { commandFailed } from '../terminal/errors.ts';
import type { Backend, BuildFiles, BuildStep } from './build-plan.ts';

export const engines = ['docker', 'podman', 'buildah'] as const;
export type Engine = (typeof engines)[number];

const probeMsMax = 60_000;
const probe = (engine: Engine, ...args: string[]) => promisify(execFile)(engine, args, { timeout: probeMsMax });

/** The first engine that works: Docker's client may be installed without a running daemon. */
export async function findEngine(chosen: Engine | undefined): Promise<{ engine: Engine; backend: Backend }> {
  const reasons: string[] = [];
  for (const engine of chosen ? [chosen] : engines) {
    try {
      const { stdout } = await probe(engine, 'version');
      // `docker` may be a script that runs Podman.
      const isDocker = engine === 'docker' && !/^Client:\s+Podman/m.test(stdout);
      return { engine, backend: isDocker ? await dockerBackend() : 'buildah' };
    } catch (error) {
      reasons.push(`${engine}: ${errorCode(error) === 'ENOENT' ? 'not installed' : errorMessage(error).trim()}`);
    }
  }
  throw commandFailed(
    ['nothing was changed: to build images, install and start Docker, Podman or Buildah', ...reasons].join('\n'),
  );
}

async function dockerBackend(): Promise<Backend> {
  if (/^(0|f|false)$/i.test(process.env.DOCKER_BUILDKIT ?? '')) return 'classic';
  return probe('docker', 'buildx', 'version').then(
    () => 'buildkit',
    () => 'classic',
  );
}

/** Buildah would prefer a Containerfile and a .containerignore. It still finds them where Docker's files are missing. */
export function buildFilesOf(build: Build): BuildFiles {
  const { context, options, inlineDockerfile } = build;
  if (!isAbsolute(context)) return { text: inlineDockerfile };

  const dockerfile = inlineDockerfile ? undefined : [build.dockerfile ?? join(context, 'Dockerfile')].find(isFile);
  const text = dockerfile ? readFileSync(dockerfile, 'utf8') : inlineDockerfile;
  if (text === undefined) return {};

  const ofDockerfile = dockerfile ? [`${dockerfile}.dockerignore`] : [];
  const ignoreFile = [...ofDockerfile, join(context, '.dockerignore')].find(isFile);

  const directories = options.flatMap((option) => /^--build-context=[^=]*=(.*)/.exec(option)?.[1] ?? []).filter(isAbsolute);
  const unapplied = directories.map((directory) => join(directory, '.dockerignore'));
  if (ignoreFile) unapplied.push(join(context, '.containerignore'));

  return { dockerfile, text, ignoreFile, unapplied: unapplied.filter(isFile) };
}

const isFile = (path: string) => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

/** Leaves the image in the engine's store as `tag`. The engine's output goes to standard error. */
export async function buildImage(engine: Engine, step: BuildStep, platform: string, tag: string): Promise<void> {
  if (step.dockerfileText === undefined) return runEngine(engine, step, platform, tag);

  // Buildah cannot open the socket that Node.js gives it as standard input.
  const dir = await mkdtemp(join(tmpdir(), 'kontiki-build-'));
  const file = join(dir, 'Dockerfile');
  try {
    await writeFile(file, step.dockerfileText);
    await runEngine(engine, { ...step, options: [...step.options, `--file=${file}`] }, platform, tag);
  } finally {
    await rm(file, { force: true });
    await rmdir(dir);
  }
}

async function runEngine(engine: Engine, { build, options }: BuildStep, platform: string, tag: string): Promise<void> {
  const { context, environment } = build;
  const args = ['build', `--platform=${platform}`, `--tag=${tag}`, ...options, context];
  const child = spawn(engine, args, { env: { ...process.env, ...environment }, stdio: ['ignore', 2, 2] });
  const [code] = await once(child, 'close');
  if (code === 0) return;

  const isNative = platform.includes(process.arch === 'x64' ? 'amd64' : process.arch);
  const hint = isNative ? '' : '. RUN steps for another architecture need QEMU; platform: in the service limits it to one';
  throw commandFailed(`nothing was changed: ${engine} failed to build ${context} for ${platform}; see its output above${hint}`);
}
