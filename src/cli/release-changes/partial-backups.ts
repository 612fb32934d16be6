/** Finds the PVCs that backups lack, although nobody has excluded them. */
import * as r from '../../machinery/resources/resources.ts';
import { backupChoiceOf, backupWanted } from '../../machinery/volumes/backups.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { type Finder, objects } from './survey.ts';

export const lackingInBackups: Finder = async (survey) => {
  const [settings] = await survey.list(r.clusterSettings);
  if (!(settings?.spec?.backup as { to?: string } | undefined)?.to) return [];

  const saved = (await survey.list(r.persistentVolumes))
    .filter((volume) => localVolumeOf(volume) && volume.metadata.annotations?.[backupWanted] === 'true')
    .map(({ metadata }) => metadata.name);
  return objects(r.persistentVolumeClaims, (claim) => {
    const volumeName = claim.spec?.volumeName;
    return volumeName && !saved.includes(volumeName) && backupChoiceOf(claim, true) === 'true';
  })(survey);
};
