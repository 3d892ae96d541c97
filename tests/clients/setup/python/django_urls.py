"""The pages of django-allauth, and one that shows the signed-in user."""

from django.http import HttpRequest, HttpResponse
from django.urls import include, path


def profile(request: HttpRequest) -> HttpResponse:
    return HttpResponse(f"{request.user.username}: {request.user.email}", content_type="text/plain")


urlpatterns = [path("accounts/profile/", profile), path("accounts/", include("allauth.urls"))]
