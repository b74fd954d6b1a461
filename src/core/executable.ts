/** The build of an executable (packaging/build.ts) replaces this module, so no other bundler needs to know of it. */

/** Whether this is one of our two executables. An application that was compiled with the package is neither. */
export const IS_EXECUTABLE: boolean = false;
/** Whether it is the one that was compiled to machine code ahead of time. */
export const IS_NATIVE: boolean = false;
