/** The errors of a node's image store. */
import { OperationalError } from '../host/errors.ts';

export type ImageErrorCode =
  | 'ImageInUse'
  /** The registry or archive has no usable image. */
  | 'ImagePull'
  | 'InvalidImageName'
  /** The archive is broken or contains no image. */
  | 'ImageImport'
  /** The image's original layers cannot be rebuilt. */
  | 'ImageExport'
  /** The disk was full and not enough images could be removed. */
  | 'ImageCollection'
  /** A pull or an import does not fit on the disk. */
  | 'ImageSpace'
  /** The image is pinned, so it cannot be removed. */
  | 'ImagePinned'
  | 'ImageNotFound'
  /** The container ID is invalid. */
  | 'ContainerConfig';

export class ImageError extends OperationalError<ImageErrorCode> {
  override name = 'ImageError';
}

export function isImageError(error: unknown, code: ImageErrorCode): error is ImageError {
  return error instanceof ImageError && error.code === code;
}
