/** Decides which volumes an export copies, and how it reaches each. */
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import type { Api } from '../../machinery/commands/api.ts';
import { usageError } from '../../machinery/commands/errors.ts';
import type { Archive } from '../archive.ts';
import { type ClaimUser, claimUsers } from '../claim-users.ts';
import { knownNames, namedValues } from '../option-values.ts';
import type { Progress } from '../progress.ts';
import {
  anyNode,
  hostPathOf,
  isFileShare,
  isLocalPathVolume,
  isUnpinnedPath,
  type SourceVolume,
  sourceVolumes,
} from '../source-volumes.ts';
import { podShell } from './reader-pod.ts';
import type { Reader } from './reader-spec.ts';
import { hostShell, type Shell } from './shell.ts';

export interface VolumeOptions {
  ssh?: string[];
  withPods?: boolean;
  podImage: string;
  podUser?: string[];
  include?: string[];
  skip?: string[];
}

export class VolumeAccess {
  readonly copied: SourceVolume[];
  readonly uncopied: SourceVolume[];
  readonly #image: string;
  readonly #destinations: ReadonlyMap<string, string>;
  readonly #podUsers: ReadonlyMap<string, Reader['user']>;
  readonly #applications: readonly ClaimUser[];

  /** Throws CliError for a wrong option. */
  constructor({ entries, wanted = [] }: Pick<Archive, 'entries' | 'wanted'>, options: VolumeOptions) {
    const volumes = sourceVolumes(entries);
    const keys = volumes.map(({ key }) => key);
    const nodes = volumes.filter(({ volume }) => hostPathOf(volume)).map(({ node }) => node);
    const included = knownNames('--include', options.include, keys);
    const skipped = knownNames('--skip', options.skip, keys);

    const isCopied = ({ volume, key }: SourceVolume) => {
      if (skipped.includes(key)) return false;
      if (included.includes(key) || wanted.includes(volume.metadata.name)) return true;
      return options.withPods ? !isFileShare(volume) : isLocalPathVolume(volume);
    };
    this.copied = volumes.filter(isCopied);
    this.uncopied = volumes.filter((volume) => !isCopied(volume));

    this.#image = options.podImage;
    this.#destinations = namedValues('--ssh', options.ssh, nodes);
    this.#podUsers = new Map([...namedValues('--pod-user', options.podUser, keys)].map(([key, text]) => [key, parseUser(text)]));
    this.#applications = claimUsers(entries);
  }

  /** `api` is undefined unless pods are allowed. */
  async open({ volume, key, node }: SourceVolume, api: Api | undefined, progress: Progress): Promise<Shell> {
    const path = hostPathOf(volume);
    const ssh = this.#destinations.get(node);
    if (path && ssh) return hostShell(path, ssh);

    if (isUnpinnedPath(volume) && node === anyNode)
      throw usageError(`it is unknown which node has its data in ${path}: add --ssh ${anyNode}=USER@HOST, or --skip ${key}`);

    // Any other path may exist on several hosts.
    const isUnique = isLocalPathVolume(volume) && path?.includes(volume.metadata.name);
    const isHere = path && (node === hostname().toLowerCase() || (isUnique && existsSync(path)));
    if (isHere && (!api || process.getuid?.() === 0)) return hostShell(path);

    if (!api) {
      const others = path ? ` or --ssh ${node}=USER@HOST, or run as root if this host is that node` : '';
      throw usageError(`add --with-pods${others}`);
    }
    const application = this.#applications.find(({ claims }) => claims.includes(key))?.spec;
    const reader = { volume, image: this.#image, user: this.#podUsers.get(key), application };
    return podShell(api, isUnpinnedPath(volume) ? { ...reader, node } : reader, progress);
  }
}

function parseUser(text: string): Reader['user'] {
  const [, user, group = user] = /^(\d{1,10})(?::(\d{1,10}))?$/.exec(text) ?? [];
  if (!user) throw usageError(`--pod-user: expected UID or UID:GID in numbers, got ${text}`);
  return { runAsUser: Number(user), runAsGroup: Number(group) };
}
