title: Netsy delete
description: Delete objects.
stage: GA
includedPermissions:
- storage.objects.delete
