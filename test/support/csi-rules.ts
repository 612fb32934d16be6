/** Rules of the test driver: which calls are allowed, and how it names its volumes' directories. */
import { type CallName, controllerCapabilities, nodeCapabilities } from '../../src/protocols/csi/calls.ts';

/** The capability that a driver must advertise before each call is allowed. */
export const requiredCapabilities: { [Name in CallName]?: ['controller' | 'node', number] } = {
  'csi.v1.Controller/CreateVolume': ['controller', controllerCapabilities.createDelete],
  'csi.v1.Controller/DeleteVolume': ['controller', controllerCapabilities.createDelete],
  'csi.v1.Controller/ControllerPublishVolume': ['controller', controllerCapabilities.publish],
  'csi.v1.Controller/ControllerUnpublishVolume': ['controller', controllerCapabilities.publish],
  'csi.v1.Controller/ControllerExpandVolume': ['controller', controllerCapabilities.expand],
  'csi.v1.Controller/ControllerModifyVolume': ['controller', controllerCapabilities.modify],
  'csi.v1.Controller/GetCapacity': ['controller', controllerCapabilities.getCapacity],
  'csi.v1.Controller/CreateSnapshot': ['controller', controllerCapabilities.snapshots],
  'csi.v1.Controller/DeleteSnapshot': ['controller', controllerCapabilities.snapshots],
  'csi.v1.Controller/ListSnapshots': ['controller', controllerCapabilities.listSnapshots],
  'csi.v1.Node/NodeStageVolume': ['node', nodeCapabilities.stage],
  'csi.v1.Node/NodeUnstageVolume': ['node', nodeCapabilities.stage],
  'csi.v1.Node/NodeGetVolumeStats': ['node', nodeCapabilities.stats],
  'csi.v1.Node/NodeExpandVolume': ['node', nodeCapabilities.expand],
};

/**
 * File server drivers create a directory per volume, which a StorageClass can name after the PVC. Unknown placeholders stay as
 * they are.
 */
export function dirFor({ subDir, ...others }: Record<string, string>): string | undefined {
  const known = { 'pvc.metadata.name': 'pvc/name', 'pvc.metadata.namespace': 'pvc/namespace', 'pv.metadata.name': 'pv/name' };
  return Object.entries(known).reduce((name, [gap, key]) => {
    const value = others[`csi.storage.k8s.io/${key}`];
    return value ? name?.replaceAll(`\${${gap}}`, value) : name;
  }, subDir);
}
