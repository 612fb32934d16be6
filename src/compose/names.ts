/** How objects of a project are called, and how its own are found again. */
import { composeServiceLabel } from '../machinery/pods/anonymous-volumes.ts';

export const projectLabel = 'kontiki.io/compose-project';
export const serviceLabel = composeServiceLabel;
/** The label of the PVCs that hold a service's anonymous volumes. All of one service have the same value. */
export const anonymousLabel = 'kontiki.io/compose-anonymous';
/** Followed by a network's name in Docker, it is the label of the pods in that network. */
export const networkLabelPrefix = 'network.compose.kontiki.io/';
/** The directory from which `up` has deployed an object. Earlier releases did not write it. */
export const directoryAnnotation = 'kontiki.io/compose-directory';

const nameMax = 63;

/** A name that Kubernetes takes, also as a host name: `my_db` becomes `my-db`. */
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
