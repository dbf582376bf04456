export const published: readonly { folder: string; manifest: { name: string } }[];
