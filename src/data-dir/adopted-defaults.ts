/** A node's copy of the cluster's adopted defaults. Its agent starts before it reaches the cluster. */
import type { NodePaths } from '../config/paths.ts';
import type { Files } from '../host/host.ts';
import { defaultNames, defaultsOf } from '../machinery/defaults/table.ts';

/** Without the file, the node behaves as it did before, until the cluster answers. */
export function readAdoptedDefaults(files: Files, paths: NodePaths): readonly string[] {
  // To a user other than root, who may run `doctor`, it does not exist.
  const saved = files.exists(paths.adoptedDefaults) ? files.read(paths.adoptedDefaults) : undefined;
  if (saved !== undefined) return saved.split('\n').filter(Boolean);

  const isNewNode = !files.exists(`${paths.agent}/network`);
  if (isNewNode) return defaultNames;

  // Agents have written this file since 1.0.0.
  return files.exists(`${paths.agent}/kubelet/config.yaml`) ? defaultsOf('1.0.0') : [];
}
