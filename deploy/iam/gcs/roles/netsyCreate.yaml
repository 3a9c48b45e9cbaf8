title: Netsy create
description: Create new objects.
stage: GA
includedPermissions:
- storage.objects.create
