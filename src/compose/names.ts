/** Names and labels of a project's objects. */
import { composeProjectLabel, composeServiceLabel } from '../machinery/pods/anonymous-volumes.ts';

export const projectLabel = composeProjectLabel;
export const serviceLabel = composeServiceLabel;
/** Label on the PVCs of a service's anonymous volumes. All PVCs of one service share its value. */
export const anonymousLabel = 'kontiki.io/compose-anonymous';
/** Label on the pods of `compose run`. */
export const oneOffLabel = 'kontiki.io/compose-run';
/** The prefix plus a Docker network name labels the pods in that network. */
export const networkLabelPrefix = 'network.compose.kontiki.io/';
/** The directory from which `up` deployed an object. */
export const directoryAnnotation = 'kontiki.io/compose-directory';
/** `isolated` on the objects of a project that has a network of its own. */
export const networkAnnotation = 'kontiki.io/compose-network';

export const isTraefikLabel = (key: string): boolean => /^traefik\./i.test(key);

const nameMax = 63;

/** A valid Kubernetes name and host name: `my_db` becomes `my-db`. */
export function objectName(...parts: string[]): string {
  const plain = parts
    .join('-')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, nameMax)
    .replace(/^-|-$/g, '');
  return plain || 'x';
}

/** Service names must begin with a letter. */
export const hostName = (text: string): string => {
  const name = objectName(text);
  return /^[a-z]/.test(name) ? name : objectName('s', name);
};
