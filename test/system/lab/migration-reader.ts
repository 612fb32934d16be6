/** Starts the temporary pod of a migration for a PersistentVolume, and keeps it until this process is ended. */
import { openApi } from '../../../src/cli/client/api-access.ts';
import { CopyProgress } from '../../../src/cli/migrate/progress.ts';
import { persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { podShell } from '../../../src/migrate-engine/source/reader-pod.ts';

const [kubeconfig, name = '', image = ''] = process.argv.slice(2);
const api = openApi({ kubeconfig });
await podShell(api, { volume: await api.client.get(persistentVolumes, name), image }, new CopyProgress(name));
process.send?.('running');
