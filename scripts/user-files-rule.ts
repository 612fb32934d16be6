/**
 * The agent and the daemon reach users' file systems only through user-files.ts, since these may hang
 * (docs/adr/0082-hung-file-systems.md). So code that knows a user's path gets no direct file calls, except those listed here. Pure.
 */

const checked = /^src\/(agent|storage|daemon|cluster)\//;
const userPathDirs = /^src\/(agent\/volumes|agent\/pods\/static|storage\/csi|cluster\/gitops)\//;
const userPathNames =
  /\b(hostPath|subPath|staticPodPath|manifestsPath|volumeFiles|volumeDir|filesOf|userFiles|OciMount|openTarget|openRepository)\b/;

/** The direct calls of such files. Each is on the node's own files, and never on a mount point that is in use. */
const ownCalls: Record<string, string> = {
  'agent/devices/device-files.ts': 'existsSync',
  'agent/layout/kubelet-files.ts': 'mkdirSync rmdirSync',
  'agent/layout/log-mounts.ts': 'realpathSync',
  'agent/layout/retained-logs.ts': 'lstatSync lstat mkdir rename statfs',
  'agent/layout/volume-views.ts': 'existsSync mkdir readdir writeFile',
  'agent/pods/containers/linux/compose-options.ts': 'chown',
  'agent/pods/containers/linux/compose-volumes.ts': 'lstat',
  'agent/pods/containers/linux/container-spec.ts': 'chmod chown mkdir rm writeFile',
  'agent/pods/containers/linux/declared-volumes.ts': 'chmod chown lstat mkdir rename',
  'agent/pods/containers/linux/mount-flags.ts': 'readFile realpath',
  'agent/runtime/cdi/cdi-devices.ts': 'access readdir stat readRegular',
  'agent/runtime/host-devices.ts': 'lstat readdir stat',
  'agent/runtime/root-path.ts': 'readInside',
  'agent/server/evidence.ts': 'readRegular',
  'agent/server/system-logs.ts': 'readdir openFile openInside',
  'agent/stats/claim-usage.ts': 'readFileSync',
  'agent/stats/stray-data.ts': 'entryInside namesInside',
  'agent/volumes/atomic-writer.ts': 'chmod chown mkdir readdir readFile readlink rename rm symlink writeFile',
  'agent/volumes/exclusive-use.ts': 'existsSync mkdirSync readdirSync writeFileSync',
  'agent/volumes/pod-certificates.ts': 'readFile',
  'agent/volumes/pod-volumes.ts': 'mkdir writeFile',
  'agent/volumes/sub-path.ts': 'mkdir writeFile',
  'agent/volumes/types/claim.ts': 'existsSync mkdir rm symlink writeFile',
  'agent/volumes/types/empty-dir.ts': 'chmod chown mkdir rename',
  'agent/volumes/types/files.ts': 'chmod mkdir',
  'agent/volumes/types/nfs.ts': 'mkdir',
  'cluster/gitops/linux/git.ts': 'mkdirSync mkdtempSync writeFileSync',
  'cluster/gitops/linux/sandbox.ts': 'existsSync',
  'storage/csi/driver-volumes.ts': 'existsSync',
  'storage/csi/drivers.ts': 'watch mkdir readdir stat',
  'storage/csi/kubelet-dir.ts': 'existsSync mkdir',
  'storage/csi/volume-records.ts': 'mkdir readdir',

  // These open the backup target, but in a process of their own.
  'cluster/backup/linux/agent-images.ts': 'openRepository',
  'cluster/backup/linux/target-server.ts': 'realpath rm openTarget',
  'cluster/backup/linux/tasks.ts': 'openRepository openTarget',
  'storage/capture/tasks.ts': 'truncateSync openRepository openTarget',
};

const fileImports = /^import (?!type)([^;]*?) from '(?:node:fs(?:\/promises)?|[^']*\/(?:guest-files|targets\/index)\.ts)'/gm;
const harmless = /^(type .*|constants|pathOf|readInUserDir|isBucket|)$/;

/** The functions that `file` imports against the rule. */
export function directFileCalls(file: string, text: string): string[] {
  if (!checked.test(file) || !(userPathDirs.test(file) || userPathNames.test(text))) return [];

  const allowed = ownCalls[file.slice('src/'.length)]?.split(' ') ?? [];
  const names = [...text.matchAll(fileImports)].flatMap(([, list = '']) => list.split(/[{},]/).map((name) => name.trim()));
  return names.filter((name) => !harmless.test(name) && !allowed.includes(name));
}
