/**
 * This item of localStorage holds the ID of a sign-in that the cluster has yet to end. No script can remove the cookie, so this also keeps a reload and the
 * other tabs from using it.
 */
export const signOutKey = 'kontiki-sign-out';
