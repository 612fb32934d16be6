/** The service files that start Kontiki at boot, for each supported service manager. Pure. */

import { stopOrderPrefix } from '../../host/linux/shutdown.ts';
import { errorMessage } from '../../lib/errors.ts';
import { type Environment, parseProxy, proxyVariables } from '../../lib/net/proxy.ts';
import { usageError } from '../terminal/errors.ts';

export const inits = ['systemd', 'openrc', 'runit'] as const;
export type Init = (typeof inits)[number];

export interface ServiceFile {
  path: string;
  text: string;
  isProgram?: boolean;
}

/** The options of `kontiki up` and the join token, in shell syntax. The systemd unit and the Debian package also name this file. */
export const environmentFile = { systemd: '/etc/default/kontiki', openrc: '/etc/conf.d/kontiki', runit: '/etc/default/kontiki' };

/** `program` is an absolute path. */
export function serviceFiles(init: Init, program: string): ServiceFile[] {
  if (init === 'systemd') return [{ path: '/etc/systemd/system/kontiki.service', text: systemdUnit(program) }];
  if (init === 'openrc') return [{ path: '/etc/init.d/kontiki', text: openrcScript(program), isProgram: true }];
  return [
    { path: '/etc/sv/kontiki/run', text: runitScript(program), isProgram: true },
    { path: '/etc/sv/kontiki/log/run', text: runitLog, isProgram: true },
  ];
}

const description = 'Kontiki, a Kubernetes-compatible cluster node';

export const systemdUnit = (program: string, documentation?: string) => `[Unit]
Description=${description}
${documentation ? `Documentation=${documentation}\n` : ''}Wants=network-online.target
# Stopped before them too: pods still need the network when the machine is switched off.
After=network.target network-online.target
# Their disk may come late. systemd does not follow links: where one leads to a missing disk, the daemon ends and is started again until it is there.
RequiresMountsFor=/var/lib/kontiki
StartLimitIntervalSec=0

[Service]
# Ready when the API answers. On a machine that starts before the others that can take as long as they do.
Type=notify
TimeoutStartSec=infinity
# It starts the daemon again whenever that ends: kontiki upgrade relies on it.
Environment=KONTIKI_SERVICE=systemd
# On a machine that is to join a cluster, the file has KONTIKI_OPTIONS="--join 10.0.0.1:7420" and KONTIKI_TOKEN=kontiki.…
# Empty rather than unset, which systemd would warn of at each start.
Environment=KONTIKI_OPTIONS=
EnvironmentFile=-${environmentFile.systemd}
ExecStart=${program} up $KONTIKI_OPTIONS
Restart=on-failure
RestartSec=2
# Containers, and what serves them, run on while the daemon is stopped or replaced. When the whole machine stops, the daemon ends them first, and
# tells systemd how long that takes.
KillMode=process
Delegate=yes
OOMPolicy=continue
# Keep CPU and memory when pods take all the rest. Weight and protection count only among siblings, and the pods' cgroup is at the top.
Slice=-.slice
CPUWeight=1000
MemoryLow=512M
# The daemon holds Secrets, and must answer heartbeats in time.
MemorySwapMax=0
LimitNOFILE=1048576
LimitNPROC=infinity
TasksMax=infinity

[Install]
WantedBy=multi-user.target
`;

/** `supervise-daemon` stops only the daemon: containers keep running. */
const openrcScript = (program: string) => `#!/sbin/openrc-run
description="${description}"
supervisor=supervise-daemon
command=${program}
command_args="up \${KONTIKI_OPTIONS:-}"
respawn_delay=2
respawn_max=0
# OpenRC before 0.49 has no loggers for it, and would drop what the daemon says.
if supervise-daemon --help 2>&1 | grep -q stdout-logger; then
  output_logger="logger -t kontiki"
  error_logger="logger -t kontiki"
else
  output_log=/var/log/kontiki.log
  error_log=/var/log/kontiki.log
fi
rc_ulimit="-n 1048576"
# Keep CPU and memory when pods take all the rest: with cgroup v2, and with v1.
rc_cgroup_settings="cpu.weight 1000
memory.low 512M
memory.swap.max 0"
rc_cgroup_cpu="cpu.shares 10240"
export KONTIKI_TOKEN KONTIKI_SERVICE=openrc
export HTTP_PROXY HTTPS_PROXY NO_PROXY http_proxy https_proxy no_proxy

depend() {
  # Not everywhere is there a service of that name, as on Debian.
  after localmount firewall
  use net logger
}
`;

const runitScript = (program: string) => `#!/bin/sh
exec 2>&1
ulimit -n 1048576
export KONTIKI_SERVICE=runit
set -a
[ ! -r ${environmentFile.runit} ] || . ${environmentFile.runit}
exec ${program} up \${KONTIKI_OPTIONS:-}
`;

const runitLog = `#!/bin/sh
mkdir -p /var/log/kontiki
exec svlogd -tt /var/log/kontiki
`;

export interface ServiceCommands {
  /** Start the service now and at each boot. */
  start: string[][];
  /** Stop and disable it. */
  stop: string[][];
  /** End a running daemon, so that after `start` one runs with the current options. */
  interrupt: string[][];
}

/** `dir` is runit's directory of enabled services. */
export function serviceCommands(init: Init, dir = '/var/service'): ServiceCommands {
  if (init === 'systemd')
    return {
      start: [
        ['systemctl', 'daemon-reload'],
        ['systemctl', 'enable', '--now', 'kontiki'],
      ],
      stop: [
        ['systemctl', 'disable', '--now', 'kontiki'],
        ['systemctl', 'stop', `${stopOrderPrefix}*`],
      ],
      interrupt: [['systemctl', 'stop', 'kontiki']],
    };
  if (init === 'openrc')
    return {
      start: [
        ['rc-update', 'add', 'kontiki', 'default'],
        ['rc-service', 'kontiki', 'restart'],
      ],
      stop: [
        ['rc-service', 'kontiki', 'stop'],
        ['rc-update', 'del', 'kontiki', 'default'],
      ],
      interrupt: [],
    };
  return {
    start: [['ln', '-sfn', '/etc/sv/kontiki', `${dir}/kontiki`]],
    stop: [
      ['sv', 'force-stop', `${dir}/kontiki`],
      ['rm', `${dir}/kontiki`],
    ],
    interrupt: [['sv', 'restart', `${dir}/kontiki`]],
  };
}

/** The cluster to join. */
export interface Joined {
  address: string;
  token?: string;
  witness?: boolean | undefined;
}

/** The options of `kontiki up`. */
export const optionsOf = ({ address, witness }: Joined) => `${witness ? '--witness ' : ''}--join ${address}`;

/** Whether the environment file gives the daemon options that `install` never writes. */
export const hasOwnOptions = (environment: string): boolean =>
  /^[^#\n]*KONTIKI_OPTIONS=.*--(?!join\b|witness\b)\w/m.test(environment);

/** Removes the assignments of the variables that match `names`. A quoted value may span lines. */
function withoutVariables(text: string, names: string): string {
  const value = /(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|[^\n"'\\#])*[^\n]*\n/.source;
  const lines = text === '' || text.endsWith('\n') ? text : `${text}\n`;
  return lines.replace(new RegExp(`^[ \\t]*(?:export[ \\t]+)?(?:${names})=${value}`, 'gms'), '');
}

/** The environment file with the proxy variables of `environment`. Other lines are kept. Throws CliError for an invalid proxy. */
export function withProxyVariables(existing: string, environment: Environment): string {
  let text = existing;
  for (const [name, value] of Object.entries(proxyVariables(environment))) {
    if (/\p{Cc}/u.test(value)) throw usageError(`environment variable ${name} contains a control character`);
    try {
      if (name !== 'NO_PROXY') parseProxy(name, value);
    } catch (error) {
      throw usageError(errorMessage(error));
    }

    // systemd and shells read these escapes alike.
    const word = /^[\w.,:/@%-]+$/.test(value) ? value : `"${value.replaceAll(/["$`\\]/g, '\\$&')}"`;
    const line = `${name}=${word}`;
    if (!text.split('\n').includes(line)) text = `${withoutVariables(text, `${name}|${name.toLowerCase()}`)}${line}\n`;
  }
  return text;
}

/**
 * The environment file for a join. Other lines of `existing`, such as proxy variables, are kept.
 * The token goes here so that no process list shows it. Throws CliError for text that a shell would interpret.
 */
export function environmentText(join: Joined | undefined, existing = ''): string {
  if (!join) return '';
  const special = /[\s"'`$\\;&|<>()]/;
  if (special.test(join.address)) throw usageError('--join expects an address such as 10.0.0.1:7420');
  if (special.test(join.token ?? '')) throw usageError('invalid join token; create one with: kontiki token create');
  const kept = withoutVariables(existing, 'KONTIKI_OPTIONS|KONTIKI_TOKEN');
  return `${kept}KONTIKI_OPTIONS="${optionsOf(join)}"\n${join.token ? `KONTIKI_TOKEN=${join.token}\n` : ''}`;
}
