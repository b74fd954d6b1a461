/**
 * Whether this is the native executable, whose code was compiled to machine code ahead of time. Its build
 * (packaging/build.ts) replaces this module, so no other bundler needs to know of it.
 */
export const IS_NATIVE: boolean = false;
