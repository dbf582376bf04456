/** A binary of `fs-native-extensions`. */
export interface EmbeddedAddOn {
  readonly version: string;
  /** Compressed with gzip, in base64. */
  readonly file: string;
}

/** By platform and architecture, such as `linux-x64`. `tsup.config.ts` fills it, so that a bundle contains the binaries. */
export const embeddedAddOns: Readonly<Record<string, EmbeddedAddOn>> = {};
