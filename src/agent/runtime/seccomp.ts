/**
 * Converts seccomp profiles from the container engines' shared format (with conditions on capabilities and architectures) to the
 * runtime's. RuntimeDefault comes from default-seccomp.ts, and a Localhost profile is a file in `seccomp` in the agent's
 * data directory. Each extra architecture slows container starts, so only the 32-bit sub-architecture is kept, and only if this
 * kernel runs 32-bit programs.
 */

import { existsSync } from 'node:fs';
import { isAbsolute, join, normalize } from 'node:path';
import { readRegular } from '../../host/linux/file-systems/guest-files.ts';
import { toolData } from '../../host/linux/tools.ts';
import { lazily } from '../../lib/async/deferred.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { AgentError } from '../errors.ts';
import { runtimeDefault } from './default-seccomp.ts';
import type { Condition, OciSeccompArg, SeccompProfile } from './seccomp-profile.ts';

export const defaultProfileFile = toolData('seccomp.json', '/usr/share/containers/seccomp.json');

export const kernelHasSeccomp = (): boolean => existsSync('/proc/sys/kernel/seccomp/actions_avail');

/** A filter, as in `linux.seccomp` of config.json. */
export interface OciSeccomp {
  defaultAction: string;
  defaultErrnoRet?: number;
  architectures: string[];
  syscalls: { names: string[]; action: string; errnoRet?: number; args?: OciSeccompArg[] }[];
}

export interface SeccompTarget {
  /** The `CAP_…` names that the container may have. */
  capabilities: ReadonlySet<string>;
  /** The kernel runs 32-bit programs. */
  compat: boolean;
  /** Default: the host's. */
  architecture?: NodeJS.Architecture;
}

/**
 * Each architecture's names in profiles: in architecture lists, with its 32-bit variant, and in conditions. `compatFile` exists
 * if the kernel runs 32-bit programs.
 */
const architectures: Partial<Record<NodeJS.Architecture, { own: string; compat: string; arch: string; compatFile: string }>> = {
  x64: { own: 'SCMP_ARCH_X86_64', compat: 'SCMP_ARCH_X86', arch: 'amd64', compatFile: '/proc/sys/abi/vsyscall32' },
  arm64: { own: 'SCMP_ARCH_AARCH64', compat: 'SCMP_ARCH_ARM', arch: 'arm64', compatFile: '/proc/sys/abi/cp15_barrier' },
};

function namesOf(architecture: NodeJS.Architecture) {
  const names = architectures[architecture];
  if (!names) throw invalid(`not supported on architecture ${architecture}`);
  return names;
}

/** Pure. AgentError 'ContainerConfig' when the profile is invalid. */
export function translateProfile(profile: SeccompProfile, target: SeccompTarget): OciSeccomp {
  const { defaultAction, defaultErrnoRet, syscalls = [] } = profile;
  const { own, compat, arch } = namesOf(target.architecture ?? process.arch);
  if (typeof defaultAction !== 'string' || !Array.isArray(syscalls)) throw invalid('it has no defaultAction or no syscalls');
  const named = [
    ...(profile.architectures ?? []),
    ...(profile.archMap?.find((entry) => entry.architecture === own)?.subArchitectures ?? []),
  ];
  const rules = syscalls.filter(
    ({ includes, excludes }) => applies(includes, true, target, arch) && applies(excludes, false, target, arch),
  );
  return {
    defaultAction,
    ...(defaultErrnoRet === undefined ? {} : { defaultErrnoRet }),
    architectures: [own, ...(target.compat && named.includes(compat) ? [compat] : [])],
    syscalls: rules.map(({ name, names, action, errnoRet, args }) => ({
      names: names ?? (name ? [name] : []),
      action,
      ...(errnoRet === undefined ? {} : { errnoRet }),
      ...(args?.length ? { args } : {}),
    })),
  };
}

/** All conditions must hold with `include`, and none without. */
function applies(condition: Condition | undefined, include: boolean, { capabilities }: SeccompTarget, arch: string): boolean {
  const { caps = [], arches = [], minKernel } = condition ?? {};
  // Profiles only name kernel versions that are older than this agent supports.
  if (include) return caps.every((name) => capabilities.has(name)) && (arches.length === 0 || arches.includes(arch));
  return !caps.some((name) => capabilities.has(name)) && !arches.includes(arch) && minKernel === undefined;
}

function invalid(why: string, cause?: unknown): AgentError {
  return new AgentError('ContainerConfig', `seccomp profile: ${why}`, {}, cause);
}

export interface WantedProfile {
  type?: string;
  localhostProfile?: string;
}

export interface SeccompOptions {
  /** The directory with Localhost profiles. */
  dir: string;
  /** Searched next: /var/lib/kubelet/seccomp, where add-ons install profiles. Default: `dir`. */
  kubeletDir?: string;
  defaultFile?: string;
  /** False when the kernel does not support filters. */
  supported?: boolean;
  compat?: boolean;
}

/** The node's profiles. RuntimeDefault is cached, since every container needs it. */
export class SeccompProfiles {
  readonly #options: Required<SeccompOptions>;
  /** A failure is not cached: the package may be installed later. */
  readonly #default = lazily(() => readProfile(this.#options.defaultFile).then(runtimeDefault));

  constructor(options: SeccompOptions) {
    this.#options = {
      defaultFile: defaultProfileFile,
      supported: kernelHasSeccomp(),
      compat: existsSync(architectures[process.arch]?.compatFile ?? ''),
      kubeletDir: options.dir,
      ...options,
    };
  }

  /**
   * The filter for a container with these `capabilities`; undefined: none. Without a profile a container gets RuntimeDefault. AgentError
   * 'ContainerConfig' when the profile is not available.
   */
  async filter(wanted: WantedProfile | undefined, capabilities: ReadonlySet<string>): Promise<OciSeccomp | undefined> {
    const { supported, compat, dir, kubeletDir } = this.#options;
    const type = wanted?.type ?? 'RuntimeDefault';
    if (type === 'Unconfined') return undefined;
    if (!supported) throw invalid('this kernel has no seccomp support; only Unconfined can be used');
    if (type === 'Localhost') {
      const name = wanted?.localhostProfile ?? '';
      const inside = normalize(name);
      if (!name || isAbsolute(name) || inside.startsWith('..'))
        throw invalid(`"${name}" is not a path inside the seccomp profile directory`);
      const home = [dir, kubeletDir].find((each) => existsSync(join(each, inside))) ?? dir;
      return translateProfile(await readProfile(join(home, inside)), { capabilities, compat });
    }
    if (type !== 'RuntimeDefault') throw invalid(`unknown type "${type}"`);
    return translateProfile(await this.#default(), { capabilities, compat });
  }
}

/** Size limit for a profile. */
const bytesMax = 4 << 20;

async function readProfile(file: string): Promise<SeccompProfile> {
  try {
    return JSON.parse((await readRegular(file, bytesMax)).toString('utf8')) as SeccompProfile;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') throw invalid(`${file} does not exist`, error);
    throw invalid(`${file}: ${errorMessage(error)}`, error);
  }
}
