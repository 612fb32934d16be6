/** Polls the configured Git repositories while this node is the leader. */

import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../../../lib/errors.ts';
import { releasedLogFields } from '../../../lib/logging/codecs.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { type CrashGuard, skippedText } from '../../../lib/process/crash-guard.ts';
import { unescaped } from '../../../lib/text/escapes.ts';
import { type Clock, timeoutSignal } from '../../../lib/time/clock.ts';
import type { Secret } from '../../../machinery/kinds/types.ts';
import { type RepositoryConfig, repositoryName, usesSsh } from '../../../machinery/settings/repositories.ts';
import { ifFound } from '../../../machinery/values/status.ts';
import { Reconciler, type Source } from '../../part.ts';
import type { WantedSource } from '../applying.ts';
import type { Access, GitSession } from '../linux/git.ts';
import { pathFrom } from '../manifests/files.ts';
import { hashOf } from '../saved-files.ts';
import { sourceInput } from '../skipped-sources.ts';
import type { RepositoryState } from '../survey.ts';
import { type Commit, fetchCommit, latestHead } from './commit.ts';

const pollIntervalMs = 30_000;
/** The total timeout for one repository. */
const fetchMsMax = 120_000;

export interface RepositoriesOptions {
  configured: () => readonly RepositoryConfig[];
  secret: (namespace: string, name: string, signal: AbortSignal) => Promise<Secret>;
  watch?: readonly Source[];
  openGit: (access: Access) => GitSession;
  crashGuard: CrashGuard;
  clock: Clock;
  logger: Logger;
}

interface Known {
  config: RepositoryConfig;
  commit?: Commit;
  fetchedMs?: number;
  fetchError?: string;
}

export class Repositories extends Reconciler {
  readonly #options: RepositoriesOptions;
  readonly #listeners = new Set<() => void>();
  readonly #known = new Map<string, Known>();

  constructor(options: RepositoriesOptions) {
    const failure = 'failed to sync Git repositories; retrying';
    super({
      ...options,
      name: 'Git repositories',
      intervalMs: pollIntervalMs,
      reconcile: (signal) => this.#reconcile(signal),
      failure,
    });
    this.#options = options;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  states(): RepositoryState[] {
    return this.#options.configured().map((config) => {
      const name = repositoryName(config);
      const { commit, fetchError, fetchedMs } = this.#knownOf(config);
      const problem = fetchError && { fetchError };
      const read = commit && { wanted: { ...wantedCommit(name, config, commit), ...problem }, fetchedMs };
      return { id: `git/${name}`, mode: config.prune ?? 'confirm', ...read, ...problem };
    });
  }

  /** What was read with another configuration does not count. */
  #knownOf(config: RepositoryConfig): Known {
    const known = this.#known.get(repositoryName(config));
    return known && isDeepStrictEqual(known.config, config) ? known : { config };
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { configured, logger, clock } = this.#options;
    const configs = configured();
    const names = configs.map(repositoryName);
    for (const name of this.#known.keys()) if (!names.includes(name)) this.#known.delete(name);
    for (const config of configs) {
      const name = repositoryName(config);
      const last = this.#known.get(name);
      const known = { ...this.#knownOf(config) };
      const late = timeoutSignal(clock, fetchMsMax);
      try {
        const startMs = clock.monotonicMs();
        known.commit = await this.#latest(known, AbortSignal.any([signal, late]));
        known.fetchedMs = startMs;
        delete known.fetchError;
      } catch (error) {
        signal.throwIfAborted();
        known.fetchError = late.aborted ? `timed out after ${fetchMsMax / 1_000} s` : errorMessage(error);
        if (known.fetchError !== last?.fetchError)
          logger.warn(releasedLogFields({ repository: name, failure: known.fetchError }), 'failed to fetch a Git repository');
      }
      this.#known.set(name, known);
      if (known.commit !== last?.commit || known.fetchError !== last?.fetchError)
        for (const listener of this.#listeners) listener();
    }
  }

  async #latest({ config, commit }: Known, signal: AbortSignal): Promise<Commit> {
    const { git: configured = '', branch, secret } = config;
    const { crashGuard } = this.#options;
    const { url, access } = withoutUser(configured, await this.#access(configured, secret, signal));
    const git = this.#options.openGit(access);
    try {
      const head = await latestHead(git, url, branch, signal);
      if (commit?.hash === head.hash) return commit;
      const input = sourceInput({ id: `git/${repositoryName(config)}`, version: versionOf(head.hash, config) });
      if (crashGuard.isSkipped(input)) throw new Error(skippedText);
      return await crashGuard.run(input, () => fetchCommit(git, url, head, signal));
    } finally {
      git.close();
    }
  }

  async #access(url: string, secret: string | undefined, signal: AbortSignal): Promise<Access> {
    if (secret === undefined) return {};
    const [namespace = '', name = ''] = secret.split('/');
    const found = await ifFound(this.#options.secret(namespace, name, signal));
    if (!found) throw new Error(`the Secret ${secret} does not exist`);
    const { data = {} } = found;
    const text = (key: string) => (data[key] === undefined ? undefined : Buffer.from(data[key], 'base64').toString());
    const [key, knownHosts, username, password] = ['ssh-privatekey', 'known_hosts', 'username', 'password'].map(text);
    if (key === undefined && password === undefined)
      throw new Error(`the Secret ${secret} has neither ssh-privatekey nor password`);
    if (password !== undefined && url.startsWith('http:')) throw new Error('password authentication requires an https URL');
    if (knownHosts === undefined && usesSsh(url))
      throw new Error(`the Secret ${secret} has no known_hosts: add the server's keys, as from ssh-keyscan, and verify them`);
    return { key, knownHosts, username, password };
  }
}

/** The user name of an HTTP URL may be a token, and every local user can read git's arguments. */
function withoutUser(url: string, access: Access): { url: string; access: Access } {
  const [, scheme, user, rest] = /^(https?:\/\/)([^/]+)@(.*)$/.exec(url) ?? [];
  if (user === undefined) return { url, access };
  return { url: `${scheme}${rest}`, access: { ...access, username: unescaped(user), password: access.password ?? '' } };
}

const versionOf = (hash: string, { path }: RepositoryConfig): string => `${hash}:${path}`;

export function wantedCommit(name: string, config: RepositoryConfig, commit: Commit): WantedSource {
  const { git, path } = config;
  const { branch, hash, subject, files } = commit;
  const short = hash.slice(0, 8);
  return {
    id: `git/${name}`,
    version: versionOf(hash, config),
    title: `${branch} ${short} (${subject})`,
    program: `${name} ${short}`,
    // A URL may contain a token.
    origins: [hashOf(JSON.stringify([git, branch, path]))],
    open: () => ({ files, path: pathFrom('', path) ?? '' }),
  };
}
