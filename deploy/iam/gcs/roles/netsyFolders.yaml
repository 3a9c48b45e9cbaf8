title: Netsy folders
description: Create folders. In a bucket with a hierarchical namespace, an upload creates the folders above its object.
stage: GA
includedPermissions:
- storage.folders.create
