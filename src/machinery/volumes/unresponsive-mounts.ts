/** On a Node: the mounts that do not respond there, one per line. */
export const unresponsiveMountsAnnotation = 'kontiki.io/unresponsive-mounts';
