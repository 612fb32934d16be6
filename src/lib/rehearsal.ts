/**
 * Set for the nodes of a restore rehearsal, which have no route out of their network namespaces. The value is the Unix socket of
 * an HTTP proxy for image pulls.
 */
export const rehearsalVariable = 'KONTIKI_REHEARSAL';
