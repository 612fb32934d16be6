/** Lists devices that pods could use, with the configuration to expose them, and configured devices that are missing. */

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { tolerating } from '../lib/errors.ts';
import { guidePath } from '../lib/manual.ts';
import { isQualifiedDevice } from '../machinery/devices/cdi-names.ts';
import { type ConfiguredDevice, devicePath } from '../machinery/settings/devices.ts';
import { type Finding, good, warning } from './finding.ts';

/** Common USB devices and GPUs. Names that are stable across hotplugs come first. */
const kinds: { what: string; name: string; locations: [dir: string, file: RegExp][]; shared?: true }[] = [
  {
    what: 'serial device',
    name: 'serial',
    locations: [
      ['serial/by-id', /./],
      ['', /^tty(USB|ACM)\d+$/],
    ],
  },
  { what: 'tuner', name: 'tuner', locations: [['dvb', /^adapter\d+$/]] },
  {
    what: 'camera or capture card',
    name: 'video',
    locations: [
      ['v4l/by-id', /-index0$/],
      ['', /^video\d+$/],
    ],
  },
  { what: 'GPU', name: 'gpu', locations: [['dri', /^renderD\d+$/]], shared: true },
  { what: 'Coral accelerator', name: 'coral', locations: [['', /^apex_\d+$/]] },
  { what: 'sound card', name: 'sound', locations: [['snd', /^controlC\d+$/]], shared: true },
];
/** Several containers may share a GPU. The administrator decides how many. */
const sharedCount = 4;
/** Hosts with more devices use device plugins. */
const listedMax = 20;

export function examineDevices(configured: readonly ConfiguredDevice[], root = '/dev'): Finding[] {
  const paths = configured.flatMap(({ name, paths }) =>
    paths.filter((text) => !isQualifiedDevice(text)).map((text) => ({ name, path: devicePath(text).hostPath })),
  );
  const missing = paths.filter(({ path }) => !existsSync(path));
  const used = new Set(paths.map(({ path }) => path));
  const isUsed = (path: string) => [...used].some((one) => path === one || path.startsWith(`${one}/`));
  const found = kinds.flatMap(({ what, name, locations, shared }) => {
    const files = locations.map(([dir, file]) => filesIn(join(root, dir), file)).find(({ length }) => length > 0) ?? [];
    return files.map((path) => {
      if (isUsed(path)) return good('device', `${what} ${path}, available to pods`);
      const line = `- {name: home.example/${name}, paths: [${path}]${shared ? `, count: ${sharedCount}` : ''}}`;
      return {
        ...good('device', `${what} ${path}`),
        fix: `to expose it to pods, add to agent.devices in the configuration: ${line}`,
      };
    });
  });
  const nvidia = filesIn(root, /^nvidia\d+$/).map((path) => ({
    ...good('device', `GPU ${path}`),
    fix: `to expose it to pods, see ${guidePath('devices.md')}`,
  }));
  return [
    ...missing.map(({ name, path }) =>
      warning('device', `${name}: ${path} does not exist`, 'plug it in, or change agent.devices in the configuration'),
    ),
    ...[...found, ...nvidia].slice(0, listedMax),
  ];
}

function filesIn(dir: string, file: RegExp): string[] {
  const names = (tolerating(['ENOENT'], () => readdirSync(dir)) ?? []).filter((name) => file.test(name));
  return names.sort().map((name) => join(dir, name));
}
