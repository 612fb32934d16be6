/** Checks another host and installs Kontiki on it, in one SSH session. */

import { stat } from 'node:fs/promises';
import type { ClosedPorts } from '../../doctor/ports.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { FreeSpace } from '../../lib/files/low-disk.ts';
import * as shape from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { readYaml } from '../../machinery/bodies/yaml-text.ts';
import { lastLines } from '../../machinery/commands/ssh.ts';
import { commandFailed } from '../terminal/errors.ts';
import type { HostFacts } from './host-checks.ts';
import { type AskPassword, openRootSession } from './root-session.ts';
import type { SshSession } from './ssh-session.ts';

const statusTriesMax = 180;
/** The host is given up after these times. The installation includes the rest of the upload, and the first start. */
const factsMs = 60_000;
const installMs = 900_000;
const cleanupMs = 10_000;

const portShape = shape.object({ port: shape.integer, protocol: shape.string, purpose: shape.string });
const closedShape = shape.list(shape.object({ firewall: shape.string, command: shape.string, ports: shape.list(portShape) }));

/**
 * It reports facts, and then reads a line with the token, one with the address at which the cluster reaches it, and the binary. It reports
 * the closed ports, and reads whether to open them. Private keys stay on the host.
 * The cleanup is not recursive, and is armed only when this session has created the directory.
 */
const script = `
  bytes=$1; shift;
  say host "$(uname -m) $(date +%s) $(uname -n)";
  say config "$(cat /etc/kontiki/config.yaml 2>/dev/null)";
  say identity "$(grep -E '^  "(id|member)":' /var/lib/kontiki/identity.json 2>/dev/null)";
  say note "$(grep -o '"identity":{"id":"[^"]*"' /var/lib/kontiki.member.json 2>/dev/null)";
  space() { path=$1; until [ -e "$path" ]; do path=$(dirname "$path"); done; stat -f -c "%S %b %a" "$path" 2>/dev/null; };
  say disks "$(space "\${TMPDIR:-/tmp}"),$(space /var/cache/kontiki),$(space /var/lib/kontiki/agent)";
  read -r token && read -r KONTIKI_REACHED_AT || exit;
  [ -e /var/cache/kontiki ] || export KONTIKI_FIRST_UNPACK=1;
  export KONTIKI_REACHED_AT;
  directory=\${TMPDIR:-/tmp}/kontiki-$id;
  file=$directory/kontiki;
  output=$(mkdir -m 700 -- "$directory" 2>&1) || answer failed "$output";
  clean() { rm -f -- "$file"; rmdir -- "$directory"; };
  trap clean EXIT;
  trap exit HUP INT PIPE TERM;
  output=$(head -c "$bytes" 2>&1 >"$file") || answer failed "cannot write $file: $output";
  [ "$(wc -c <"$file")" -eq "$bytes" ] || answer failed "the upload is incomplete";
  say ports "$(sh "$file" install "$@" --check-ports 2>/dev/null </dev/null)";
  read -r open || exit;
  [ "$open" != yes ] || set -- "$@" --open-ports;
  output=$(printf %s "$token" | sh "$file" install "$@" --token-file - 2>&1) || answer failed "$output";
  tries=0;
  until output=$(sh "$file" status -o json 2>/dev/null </dev/null); do
    tries=$((tries + 1));
    [ $tries -lt ${statusTriesMax} ] || answer failed "$(sh "$file" status 2>&1 </dev/null)";
    sleep 1;
  done;
  answer status "$output"`;

/** A host on which nothing has been changed yet. */
export interface RemoteHost {
  facts: HostFacts;
  /** `reachedAt`: its IP address at which the cluster can connect to it. Resolves with the node's name when its daemon responds. Throws CliError. */
  install(
    token: string,
    reachedAt: string | undefined,
    wantsOpened: (closed: ClosedPorts[]) => Promise<boolean>,
  ): Promise<string>;
  close(): Promise<void>;
}

/** `program`: the path of the single binary. `options`: those of `kontiki install`. Throws CliError. */
export async function connect(
  target: string,
  program: string,
  options: readonly string[],
  askPassword: AskPassword,
): Promise<RemoteHost> {
  const { size } = await stat(program);
  const session = await openRootSession(target, script, [String(size), ...options], askPassword);
  const install: RemoteHost['install'] = async (token, reachedAt, wantsOpened) => {
    session.send(`${token}\n${reachedAt ?? 'none'}`);
    await session.upload(program);
    let message = await session.next(installMs);
    if (message.kind === 'ports') {
      session.send((await wantsOpened(parseDisposable<ClosedPorts[]>(message.text, closedShape) ?? [])) ? 'yes' : 'no');
      message = await session.next(installMs);
    }

    const { kind, text } = message;
    await session.close(cleanupMs);
    if (kind === 'status') return nodeNameIn(text);
    if (kind === 'failed')
      throw commandFailed(lastLines(text).replace(/^kontiki: /m, '') || 'kontiki install failed without a message');
    throw commandFailed(`the installation did not complete: ${text}`);
  };
  try {
    return { facts: await factsOf(session), install, close: () => session.close() };
  } catch (error) {
    await session.close();
    throw error;
  }
}

async function factsOf(session: SshSession): Promise<HostFacts> {
  const read = async (wanted: string) => {
    const { kind, text } = await session.next(factsMs);
    if (kind !== wanted) throw commandFailed(`cannot inspect the host: ${lastLines(text)}`);
    return text;
  };
  const [architecture = '', seconds, hostname = ''] = lastLines(await read('host')).split(' ');
  const aheadMs = Number(seconds) * 1_000 - systemClock.wallMs();
  const config = configIn(await read('config'));
  const idIn = (text: string) => /"id": ?"(\w+)"/.exec(text)?.[1];
  const identity = await read('identity');
  const memberId = /"member": true/.test(identity) ? idIn(identity) : undefined;
  const formerId = idIn(await read('note'));
  const [temporary, cache, data] = (await read('disks')).split(',').map(spaceIn);
  const disks = temporary && cache && data && { temporary, cache, data };
  return { architecture, hostname, aheadMs, config, memberId, formerId, disks };
}

function spaceIn(text: string): FreeSpace | undefined {
  const [, blockBytes, blocks, available] = (/^(\d+) (\d+) (\d+)$/.exec(text) ?? []).map(Number);
  return blockBytes && blocks ? { capacityBytes: blocks * blockBytes, availableBytes: available! * blockBytes } : undefined;
}

function configIn(text: string): HostFacts['config'] {
  try {
    return readYaml(text).value ?? {};
  } catch {
    // `kontiki install` reports it, with the line.
    return {};
  }
}

function nodeNameIn(status: string): string {
  let nodeName: unknown;
  try {
    ({ nodeName } = JSON.parse(status) as { nodeName?: unknown });
  } catch (error) {
    throw commandFailed(`Kontiki is installed, but its status cannot be read: ${lastLines(errorMessage(error))}`);
  }
  if (typeof nodeName === 'string' && /^\w[\w.-]*$/.test(nodeName)) return nodeName;
  throw commandFailed('Kontiki is installed, but its status has no valid node name; see: kontiki member list');
}
